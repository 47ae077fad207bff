"""Run one real node on this computer, without a supervisor, for `aether-infra dev`.

`local_node.py` runs the node, with the files from `jdk.py` and `downloads.py`, and the settings from
`local_settings.py`, `local_variables.py`, `node_keys.py` and `databases.py`. `applications.py` groups the paths,
`build_watcher.py` notices new JARs, `build_checks.py` checks them, and `deployer.py` deploys them.
`alpha.py` has what differs on 1.0.0-alpha.
"""
