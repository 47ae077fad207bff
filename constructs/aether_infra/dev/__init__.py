"""Run one real node on this computer, without a supervisor, for `aether-infra dev`.

`node.py` runs the node, with the files from `jdk.py` and `downloads.py`, and the settings from `settings.py`,
`variables.py`, `keys.py` and `databases.py`. `applications.py` groups the paths, `builds.py` notices new JARs, and
`deployer.py` deploys them.
"""
