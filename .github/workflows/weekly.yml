name: Weekly

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  tests:
    strategy:
      fail-fast: false
      matrix:
        target: [test-all, test-selected]
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
          fetch-depth: 0 # the upgrade tests run the code of earlier releases
      - uses: ./.github/actions/prepare
      - uses: actions/setup-java@v5
        if: matrix.target == 'test-selected'
        with:
          distribution: temurin
          java-version: "25" # the version that Aether needs
      # The cluster scenarios create network namespaces, which needs root.
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run ${{ matrix.target }}
