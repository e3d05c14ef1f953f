name: Tools
description: Installs the toolchains that the scripts in .ci need.

inputs:
  python:
    description: The version of Python. The default is the oldest that the client supports.
    default: "3.11"
  node:
    description: The version of Node.js. The default is the oldest that the client supports.
    default: "20"

runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      with:
        go-version: "1.26" # go.mod names 1.26.0, but a release is built with the newest patch
        check-latest: true
    - uses: actions/setup-python@v6
      with:
        python-version: ${{ inputs.python }}
    - uses: actions/setup-node@v6
      with:
        node-version: ${{ inputs.node }}
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 21
    - uses: mamba-org/setup-micromamba@v3
