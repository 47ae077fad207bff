"""All the Python that knows Aether 1.0.0-rc4. The directory `node/` has the sources of the nodes' supervisor."""
