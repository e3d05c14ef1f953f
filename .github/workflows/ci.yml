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
        parts: [lint scripts short, go, race, e2e, faults chaos upgrade, clients, sim bugs]
        python: ["3.11"]
        node: ["20"]
        include:
          - parts: clients
            python: "3.x"
            node: latest
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the last release is built from the history
      - uses: ./.github/actions/tools
        with:
          python: ${{ matrix.python }}
          node: ${{ matrix.node }}
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cache/sierradb-ci
            ~/.m2/repository
          key: >-
            ${{ matrix.parts }} ${{ matrix.python }} ${{ matrix.node }}
            ${{ hashFiles('.ci/**', 'clients/**', 'examples/**', 'cmd/sierradb/e2e/testdata/clients/**') }}
      - run: .github/as-root .ci/run ${{ matrix.parts }}

  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 30
    env:
      CI: "false" # this job installs no tools and is not root, so the tests that need either are skipped
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
      - run: make test
      - run: go test -short ./client/... ./cmd/sierradb/... ./core/... ./internal/recovery/... ./node/... ./vfs/...
      - run: go run ./dev/chaos --for 2m --rate 60 --without damage # real nodes show the processor's memory order

  macos:
    runs-on: macos-latest
    timeout-minutes: 20
    env:
      CI: "false" # this job installs no tools and is not root, so the tests that need either are skipped
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
      - run: make test
      - run: go test -short ./client/... ./cmd/sierradb/... ./core/... ./internal/recovery/... ./node/... ./vfs/...

  windows:
    runs-on: windows-latest
    timeout-minutes: 20
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - uses: actions/setup-node@v6
        with:
          node-version: 20
      - run: go test ./client/clienttest
      - run: go test -run '^Test(InRoot_|OS_LockAndOtherProcess|EverySystem)' ./vfs ./cmd/sierradb/e2e/smoke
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
