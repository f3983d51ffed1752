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
    runs-on: ubuntu-24.04
    timeout-minutes: 45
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
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Prepare the container
        run: |
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
          apt-get -qq update
          apt-get -qq install --yes --no-install-recommends default-jdk-headless maven
      - run: .ci/run

  platform:
    strategy:
      fail-fast: false
      matrix:
        runner: [windows-2025, macos-15]
        tier: [quick, platform]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: denoland/setup-deno@v2
        with:
          deno-version: 2.9.6
      - run: deno run -A scripts/test.ts ${{ matrix.tier }}

  installation:
    strategy:
      fail-fast: false
      matrix:
        runner: [windows-2025, macos-15]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v6
        with:
          path: Zoë's clone
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 24
          package-manager-cache: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.13"
      - name: Install with npm, and upload an object
        run: |
          mkdir "Zoë's project"
          (cd "Zoë's clone" && npm pack --pack-destination ..)
          cd "Zoë's project"
          echo '{}' >package.json # `npm init` refuses the name of this folder.
          npm install ../zs3-*.tgz @aws-sdk/client-s3
          cp "../Zoë's clone/scripts/examples/with_node.mjs" .
          npx --no -- zs3 --version
          node --test with_node.mjs
      - name: Install with pip, and upload an object
        run: |
          cd "Zoë's project"
          python -m pip install "../Zoë's clone" pytest
          cp "../Zoë's clone/scripts/examples/with_pytest.py" .
          zs3 --version
          python -m pytest with_pytest.py

  action:
    strategy:
      matrix:
        runner: [ubuntu-24.04, macos-15]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./
        with:
          buckets: uploads
      - run: aws s3 cp LICENSE s3://uploads/ && aws s3 cp s3://uploads/LICENSE - | cmp - LICENSE
