# Runs every group of CI, the quick tier with the newest Deno, and the soak tier. See tests/README.md.
name: Soak

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

concurrency: soak

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  # zs3 accepts every Deno from its pinned version on.
  newest-deno:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: denoland/setup-deno@v2
        with:
          deno-version: vx.x.x
      - run: deno task test

  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    # .ci/install_clients names Debian 12 packages. The tests need privileges for mounts and network
    # namespaces, and an init process that reaps orphans.
    container:
      image: node:20-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with:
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
      - run: .ci/soak
