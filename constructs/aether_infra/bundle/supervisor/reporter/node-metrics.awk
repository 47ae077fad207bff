# Copy Aether's metrics.

# Drop the series of API paths that name a version or a lock. Aether keeps them forever, so their number only grows.
/route="(.repository.|[^"]*(:|%3[Aa]|aether-infra))/ { next }
{ print }
