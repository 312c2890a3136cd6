# SPDX-License-Identifier: Apache-2.0
# Tests a commit, and builds its packages and its site as artifacts. It publishes nothing (CONTRIBUTING.md).
name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # The other jobs, and the long tests, take the programs' objects from this job's compiler cache.
  programs:
    uses: ./.github/workflows/job.yml
    with:
      name: programs
      command: .ci/run programs

  build:
    name: ${{ matrix.name }}
    needs: programs
    strategy:
      fail-fast: false
      matrix:
        include:
          # Together, these are .ci/run.
          - {name: quick, command: .ci/run quick, output: build/steps}
          - {name: lint, command: .ci/run lint, output: build/steps}
          - {name: cluster, command: .ci/run cluster, output: build/steps}
          - {name: python, command: .ci/run python, output: build/steps}
          - {name: chart-and-docs, command: .ci/run chart docs, output: build/steps}
          - {name: packages, command: scripts/package, output: dist}
    uses: ./.github/workflows/job.yml
    with:
      name: ${{ matrix.name }}
      command: ${{ matrix.command }}
      output: ${{ matrix.output }}

  site:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: scripts/site
      - uses: actions/upload-artifact@v7
        with:
          name: site
          path: build/site
