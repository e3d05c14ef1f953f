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
        part: [regressions, procedures, packages, tests, fuzz, coverage, seeds, bugs, servers]
        include:
          - part: seeds
            seeds: 3000
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the last release is built from the history
      - uses: ./.github/actions/tools
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq haproxy
      - run: .github/as-root .ci/long ${{ matrix.part }}
        env:
          CI_SEEDS: ${{ matrix.seeds }}

  dependencies:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        part: [go, python, typescript, java]
        versions: [lowest, newest]
        include:
          - part: vulnerabilities
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/tools
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq redis-tools
      - run: .ci/dependencies ${{ matrix.part }}
        env:
          CI_VERSIONS: ${{ matrix.versions }}

  debian:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        part: [deploy, systemd]
    container: # these parts need root on Debian 12, and make network namespaces
      image: golang:1.26-bookworm
      options: --privileged
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v3
      - run: git config --global --add safe.directory "$PWD"
      - run: .ci/long ${{ matrix.part }}

  containers:
    runs-on: ubuntu-24.04 # has Docker, kind and kubectl
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        part: [docker, kubernetes]
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/tools
      - run: sudo apt-get update && sudo apt-get install -y redis-tools
      - run: .ci/containers ${{ matrix.part }}
