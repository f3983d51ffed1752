# Runs a release's executable and wheel through an upload, the console and a whole restore.
name: Smoke test

on:
  workflow_call:
    inputs:
      runner: { type: string, required: true }
      executable: { type: string, required: true }

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  smoke:
    runs-on: ${{ inputs.runner }}
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: denoland/setup-deno@v2
        with:
          deno-version: 2.9.10
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: release
      - run: echo "TAG=v$(node --print 'require("./package.json").version')" >>"$GITHUB_ENV"
      # Artifacts do not preserve file modes.
      - run: chmod +x "$PROGRAM" && deno run -A scripts/release/smoke.ts "$TAG" "$PROGRAM"
        env:
          PROGRAM: ./release/${{ inputs.executable }}
      - uses: actions/setup-python@v6
        with:
          python-version: "3.13"
      - name: Test the wheel
        run: |
          python -m pip install release/*.whl pytest
          python -m pytest scripts/examples/with_pytest.py
          deno run -A scripts/release/smoke.ts "$TAG" python -m zs3
