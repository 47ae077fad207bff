# Print `LIVE STORED LIMIT` in MiB from Aether's metrics: live data after a collection, uploaded JARs, and maximum heap.

/^jvm_gc_live_data_size_bytes/ { live = $NF }
/^aether_infra_stored_bytes/ { stored = $NF }
/^jvm_gc_max_data_size_bytes/ { limit = $NF }
END { printf "%d %d %d\n", live / 1048576, stored / 1048576, limit / 1048576 }
