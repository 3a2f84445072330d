# See docs/development/test-tiers.md.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      image: node:22-bookworm
      # Tests create namespaces and loop devices, and need process 1 to reap orphans.
      options: --privileged --init
    env:
      WITAN_TEST_DATA: public
    steps:
      - uses: actions/checkout@v5
        with:
          # Tests build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: chown -R root .
      - run: npm run test-data
      - run: bash .ci/run

  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: npm run setup && npm pack
      - uses: actions/upload-artifact@v4
        with:
          name: package
          path: witan-*.tgz
          if-no-files-found: error

  cli:
    needs: package
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 15
    steps:
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - uses: actions/download-artifact@v5
        with:
          name: package
      - run: npm install --global ./witan-*.tgz
      - name: Try commands that need no cluster
        run: |
          witan version --json
          witan owner create alice
          witan context set trial --endpoint 127.0.0.1:7070
          witan context list | grep trial
