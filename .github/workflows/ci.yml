name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        parts:
          - checks quick
          - core history # The second group extends the upgrade tests of the first.
          - build-tools
          - packaging
          - clusters
          - files
          - browsers
          - clients
          - systems
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # .ci/install_clients names Debian 12 packages. The tests need privileges for mounts and network
    # namespaces, and an init process that reaps orphans.
    container:
      image: node:20-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with:
          # The upgrade tests extract earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache-dependency-path: tests/clients/go/go.sum
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Prepare the container
        run: |
          # Another user owns the checkout, and a local clone checks the path of .git separately.
          git config --system --add safe.directory '*'
          apt-get -qq update
          apt-get -qq install --yes --no-install-recommends default-jdk-headless maven
      - run: .ci/run ${{ matrix.parts }}

  action:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./
        with:
          buckets: uploads
      - run: aws s3 cp LICENSE s3://uploads/ && aws s3 cp s3://uploads/LICENSE - | cmp - LICENSE

  platform:
    strategy:
      fail-fast: false
      matrix:
        runner: [windows-2025, macos-15, macos-15-intel]
    uses: ./.github/workflows/platform.yml
    with:
      runner: ${{ matrix.runner }}
