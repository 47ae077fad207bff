name: Prepare the runner
description: Installs what .ci/run expects of a machine, and does not install itself.
inputs:
  python:
    description: The version of Python.
    default: "3.14" # the oldest supported version
runs:
  using: composite
  steps:
    - uses: actions/setup-python@v6
      with:
        python-version: ${{ inputs.python }}
    - uses: hashicorp/setup-terraform@v4
      with:
        terraform_version: 1.11.4 # the oldest supported version
        terraform_wrapper: false
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
