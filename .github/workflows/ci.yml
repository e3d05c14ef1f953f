name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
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

  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: make test
      - run: go test -short ./client/... ./cmd/sierradb/... ./core/... ./node/... ./vfs/...
      - run: go run ./cmd/chaos --for 2m --rate 60 --without damage # real nodes show the processor's memory order

  macos:
    runs-on: macos-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: make test
      - run: go test -short ./client/... ./cmd/sierradb/... ./core/... ./node/... ./vfs/...

  windows:
    runs-on: windows-latest
    timeout-minutes: 20
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: actions/setup-python@v5
        with:
          python-version: "3.11"
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - run: go test ./client/clienttest
      - run: go test -run '^Test(InRoot_|OS_LockAndOtherProcess|EverySystem)' ./vfs ./cmd/sierradb/e2e
      - run: go install ./cmd/sierradb
      - name: The fixture for Python
        run: |
          python -m pip install ./clients/python
          python - <<'END'
          from sierradb.testing import TemporaryServer
          with TemporaryServer() as server:
              server.connect().append("user-1", "Registered")
          END
      - name: The fixture for TypeScript
        working-directory: clients/typescript
        run: |
          npm install
          node - <<'END'
          require('node:test')('append', async (t) => {
            const db = await require('./dist/src/testing.js').temporaryClient(t);
            await db.append('user-1', 'Registered');
          });
          END
