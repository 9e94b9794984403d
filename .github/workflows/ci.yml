name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # A release runs it too.

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04 # This image has Chromium and Rust, so the tests need no root.
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The compatibility tests unpack earlier releases.
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: rustup update stable
      - run: .ci/run
