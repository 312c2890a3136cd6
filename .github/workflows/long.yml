# SPDX-License-Identifier: Apache-2.0
# Runs each long part of scripts/test in a job of its own, every night (tests/README.md).
name: Long tests

on:
  schedule:
    - cron: "23 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - id: list
        run: |
          parts=$(scripts/test --list long)
          json=$(jq --raw-input --null-input --compact-output '[inputs]' <<<"$parts")
          echo "parts=$json" >>"$GITHUB_OUTPUT"

  part:
    name: ${{ matrix.part }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    uses: ./.github/workflows/job.yml
    with:
      name: long-${{ matrix.part }}
      command: GG_SEED=${{ github.run_number }} scripts/test ${{ matrix.part }}
      minutes: 360
      # `node` needs the host's cgroups, in version 1, which GitHub's own runners do not have.
      runner: ${{ matrix.part == 'node' && vars.CGROUP_V1_RUNNER || 'ubuntu-24.04' }}
      container-options: ${{ matrix.part == 'node' && '--cgroupns host --volume /sys/fs/cgroup:/sys/fs/cgroup' || '' }}
      skips-fail: ${{ matrix.part != 'node' || vars.CGROUP_V1_RUNNER != '' }}

  lint:
    uses: ./.github/workflows/job.yml
    with:
      name: long-lint
      command: GG_LINT_ALL=1 .ci/run lint
