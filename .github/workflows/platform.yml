# Tests the sources and the packages on Windows or macOS.
name: Platform

on:
  workflow_call:
    inputs:
      runner: { type: string, required: true }

permissions:
  contents: read

jobs:
  platform:
    runs-on: ${{ inputs.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: denoland/setup-deno@v2
        with:
          deno-version: 2.9.10
      - run: xargs deno task test:all <.ci/platform_tests.txt
        shell: bash

  # This tier is developed on Linux, so here it reports failures without blocking a release.
  quick:
    runs-on: ${{ inputs.runner }}
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: denoland/setup-deno@v2
        with:
          deno-version: 2.9.10
      # The step has its own timeout, because that of the job would cancel the job.
      - id: tier
        run: deno run -A scripts/test.ts quick
        timeout-minutes: 30
        continue-on-error: true
      - if: steps.tier.outcome == 'failure'
        run: echo "::warning::The quick tier failed on ${{ inputs.runner }}. See this job's log."

  installation:
    runs-on: ${{ inputs.runner }}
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
    if: startsWith(inputs.runner, 'macos')
    runs-on: ${{ inputs.runner }}
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./
        with:
          buckets: uploads
      - run: aws s3 cp LICENSE s3://uploads/ && aws s3 cp s3://uploads/LICENSE - | cmp - LICENSE
