name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-22.04 # its package of Prometheus has promtool
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        parts: [lint scripts short, go race, e2e, faults upgrade, clients, sim bugs]
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # old releases are built from the history
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: actions/setup-python@v5
        with:
          python-version: "3.11"
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 21
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/sierradb-ci
            ~/.m2/repository
          key: ${{ matrix.parts }}-${{ hashFiles('.ci/**', 'clients/**', 'cmd/sierradb/e2e/testdata/clients/**') }}
      - run: .ci/run ${{ matrix.parts }}
