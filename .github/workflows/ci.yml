name: CI

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  lint:
    strategy:
      fail-fast: false
      matrix:
        python: ["3.14", "3.15"] # the oldest and the newest supported version
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    env:
      UV_PYTHON: ${{ matrix.python }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: ${{ matrix.python }}
      - run: make lint docs

  fast-tests:
    strategy:
      fail-fast: false
      matrix:
        python: ["3.14", "3.15"]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    env:
      UV_PYTHON: ${{ matrix.python }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
        with:
          python: ${{ matrix.python }}
      # Only root can install Debian packages.
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run coverage

  slow-tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
          fetch-depth: 0 # for the code of the previous release
      - uses: ./.github/actions/prepare
      # The cluster scenarios create network namespaces, which needs root.
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run test-previous test-slow

  # The next two jobs must synthesize the same bytes as this one.
  linux-stack:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      checksum: ${{ steps.synth.outputs.checksum }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - run: pip install --constraint constraints.txt ".[aws]"
      - id: synth
        run: |
          aether-infra synth apps/examples/aws.toml
          echo "checksum=$(git hash-object --no-filters cdktf.out/stacks/aws/cdk.tf.json)" >>"$GITHUB_OUTPUT"

  windows:
    needs: linux-stack
    runs-on: windows-2025
    timeout-minutes: 20
    defaults:
      run:
        shell: bash
    env:
      AETHER_CONFIG: apps/examples/aws.toml
      CHECKSUM: ${{ needs.linux-stack.outputs.checksum }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: hashicorp/setup-terraform@v4
        with:
          terraform_wrapper: false
      - run: pip install --constraint constraints.txt ".[aws]"
      - run: aether-infra validate
      - run: aether-infra synth
      - run: test "$(git hash-object --no-filters cdktf.out/stacks/aws/cdk.tf.json)" = "$CHECKSUM"
      - run: aether-infra diff --check cdktf.out
      - run: aether-infra export

  macos:
    needs: linux-stack
    runs-on: macos-15
    timeout-minutes: 30
    env:
      CHECKSUM: ${{ needs.linux-stack.outputs.checksum }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - run: make synth
      - run: test "$(git hash-object --no-filters cdktf.out/stacks/aws/cdk.tf.json)" = "$CHECKSUM"
      - run: make test
