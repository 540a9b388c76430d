# The gate on each push, and the rotation each night. test/README.md describes both.
name: checks

on:
  push:
  pull_request:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

env:
  # The checkout belongs to another user than the container's root.
  GIT_CONFIG_COUNT: 1
  GIT_CONFIG_KEY_0: safe.directory
  GIT_CONFIG_VALUE_0: "*"

jobs:
  gate:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    runs-on: ubuntu-latest
    timeout-minutes: 45
    permissions:
      contents: read
    container: &debian
      # Debian with git and GCC 16. The tests mount file systems, and create cgroups and namespaces.
      image: gcc:16
      options: --privileged --cgroupns=host --init
    steps:
      - &checkout
        uses: actions/checkout@v4
        with:
          # The linters and the builds of released versions need the history.
          fetch-depth: 0
      - &python
        uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - &node
        uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: ./dev ci

  rotation:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    concurrency: rotation
    permissions:
      contents: write
    container: *debian
    steps:
      - *checkout
      - *python
      - *node
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
      # A job may take six hours, and a step that hangs is stopped only after four. On SIGTERM, the
      # rotation still pushes the results of the finished steps, to refs/rotation/record.
      - run: timeout 340m ./dev nightly 4h --push
