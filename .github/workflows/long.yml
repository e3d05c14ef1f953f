name: Long

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 360 # the limit of a hosted runner, which is why each part has a job
    strategy:
      fail-fast: false
      matrix:
        part: [packages, tests, fuzz, coverage, seeds, bugs, servers]
        include:
          - part: seeds
            seeds: 3000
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
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq redis-tools jq openssl strace haproxy
      - run: .ci/long ${{ matrix.part }}
        env:
          CI_SEEDS: ${{ matrix.seeds }}

  deploy:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container: # this part needs root on Debian 12, and makes network namespaces
      image: golang:1.26-bookworm
      options: --privileged
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$PWD"
      - run: .ci/long deploy
