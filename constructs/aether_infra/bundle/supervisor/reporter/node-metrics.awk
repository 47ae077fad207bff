# Copy Aether's metrics. Exits with 1 if more than 80 % of the heap has survived the last full garbage collection.

# Aether keeps series for every path of its management API, so each version and each lock would add some forever.
/route="(.repository.|[^"]*(:|%3[Aa]|aether-infra))/ { next }
/^jvm_gc_live_data_size_bytes/ { live = $NF }
/^jvm_gc_max_data_size_bytes/ { limit = $NF }
{ print }
END { exit (limit > 0 && live > 0.8 * limit) }
