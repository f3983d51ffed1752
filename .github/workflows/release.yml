# Publishes a release when its tag is pushed. A manual run builds and tests the same files, keeps
# them as artifacts, and publishes nothing. scripts/README.md describes the setup.
name: Release

on:
  push:
    tags: ["v*.*.*"] # A tag such as v1 is for the action, and moves.
  workflow_dispatch:

permissions:
  contents: read

concurrency: release

defaults:
  run:
    shell: bash

env:
  DENO_VERSION: 2.9.10
  IMAGE: ghcr.io/${{ github.repository }}
  PYTHON_VERSION: "3.13"

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: denoland/setup-deno@v2
        with:
          deno-version: ${{ env.DENO_VERSION }}
      - uses: actions/setup-python@v6
        with:
          python-version: ${{ env.PYTHON_VERSION }}
      - if: github.event_name == 'push'
        run: scripts/release/check_tag.sh "$GITHUB_REF_NAME"
      - run: echo "TAG=v$(node --print 'require("./package.json").version')" >>"$GITHUB_ENV"
      - run: scripts/release/build.sh "$TAG" "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" "$RUNNER_TEMP/release"
      - uses: actions/upload-artifact@v6
        with:
          name: release
          path: ${{ runner.temp }}/release
          if-no-files-found: error

  smoke:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-24.04, executable: zs3-x86_64-linux }
          - { runner: ubuntu-24.04-arm, executable: zs3-aarch64-linux }
          - { runner: macos-15-intel, executable: zs3-x86_64-macos }
          - { runner: macos-15, executable: zs3-aarch64-macos }
          - { runner: windows-2025, executable: zs3-x86_64-windows.exe }
    uses: ./.github/workflows/smoke.yml
    with:
      runner: ${{ matrix.runner }}
      executable: ${{ matrix.executable }}

  images:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-24.04, arch: amd64 }
          - { runner: ubuntu-24.04-arm, arch: arm64 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: denoland/setup-deno@v2
        with:
          deno-version: ${{ env.DENO_VERSION }}
      - run: echo "TAG=v$(node --print 'require("./package.json").version')" >>"$GITHUB_ENV"
      - run: scripts/release/build_images.sh "$TAG" ${{ matrix.arch }} "$RUNNER_TEMP/images"
      - uses: actions/upload-artifact@v6
        with:
          name: images-${{ matrix.arch }}
          path: ${{ runner.temp }}/images
          if-no-files-found: error

  # Only the jobs below publish. Each needs the one before it, and accepts a version that is
  # already there with the same bytes. npm is first, because it is the most likely to refuse one.
  npm:
    needs: [ci, smoke, images]
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
      id-token: write # For provenance and trusted publishing.
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 24 # Trusted publishing needs npm 11.5.1 or later.
          package-manager-cache: false
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: release
      - run: scripts/release/publish.sh npm "$GITHUB_REF_NAME" release

  pypi:
    needs: npm
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
      id-token: write # For trusted publishing and attestations.
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: release
      - run: scripts/release/publish.sh pypi "$GITHUB_REF_NAME" release dist
      # The action uploads every file in dist, which does not exist if PyPI has the wheel.
      - if: hashFiles('dist/*.whl') != ''
        uses: pypa/gh-action-pypi-publish@release/v1

  ghcr:
    needs: pypi
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          pattern: images-*
          merge-multiple: true
          path: images
      - run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
        env:
          TOKEN: ${{ github.token }}
      - run: scripts/release/publish.sh images "$GITHUB_REF_NAME" images "$IMAGE"
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: release
      # Helm uses Docker's credentials.
      - run: scripts/release/publish.sh chart "$GITHUB_REF_NAME" release "$IMAGE"

  github:
    needs: ghcr
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: release
      - run: scripts/release/publish.sh github "$GITHUB_REF_NAME" release
        env:
          GH_TOKEN: ${{ github.token }}
