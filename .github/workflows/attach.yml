# Tests one executable for Windows or macOS, and adds it to the published release.
name: Attach

on:
  workflow_call:
    inputs:
      runner: { type: string, required: true }
      executable: { type: string, required: true }

permissions:
  contents: read

jobs:
  platform:
    uses: ./.github/workflows/platform.yml
    with:
      runner: ${{ inputs.runner }}

  smoke:
    uses: ./.github/workflows/smoke.yml
    with:
      runner: ${{ inputs.runner }}
      executable: ${{ inputs.executable }}

  upload:
    needs: [platform, smoke]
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
      - run: scripts/release/publish.sh attach "$GITHUB_REF_NAME" release "$EXECUTABLE"
        env:
          GH_TOKEN: ${{ github.token }}
          EXECUTABLE: ${{ inputs.executable }}
