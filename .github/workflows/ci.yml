# Calls .ci/run, which has all the checks, and `npm test` on three systems. So you can repeat any failure on your
# own machine.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
    inputs:
      all:
        description: Run all slices, with a live Apache Kafka and etcd
        type: boolean
        default: true

permissions:
  contents: read

# A new push to a pull request cancels its older run. Every other run ends, because each commit tries its
# own slice and seeds.
concurrency:
  group: ${{ github.workflow }}-${{ github.event.pull_request.number || github.run_id }}
  cancel-in-progress: true

jobs:
  checks:
    runs-on: ubuntu-24.04
    # .ci/run reports what is unfinished after 70 minutes. With --all, it has no deadline of its own.
    timeout-minutes: ${{ inputs.all && 180 || 80 }}
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      # This Node only runs npm. The Node of the tests is in package-lock.json.
      - uses: actions/setup-node@6044e13b5dc448c55e2357c09f80417699197238 # v6.2.0
        with:
          node-version: 26
      # Go downloads the version that a go.mod requires by itself.
      - uses: actions/setup-python@a309ff8b426b58ec0e2a45f0f869d46889d02405 # v6.2.0
        with:
          python-version-file: .python-version
      - uses: actions/setup-java@be666c2fcd27ec809703dec50e508c2fdc7f6654 # v5.2.0
        with:
          distribution: temurin
          java-version: 25
      # Root installs system packages, and mounts the loop devices for power cuts and full disks.
      - name: Run .ci/run
        env:
          ALL: ${{ inputs.all && '--all' || '' }}
        run: sudo env "PATH=$PATH" "JAVA_HOME=$JAVA_HOME" CC=gcc-14 CI=true .ci/run ${ALL:+"$ALL"}

  # The quick tests, as a contributor without root runs them. Those that need Linux are skipped elsewhere.
  quick:
    name: npm test on ${{ matrix.os }}
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, macos-15, windows-2025]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - uses: actions/setup-node@6044e13b5dc448c55e2357c09f80417699197238 # v6.2.0
        with:
          node-version: 26
      - run: npm test
