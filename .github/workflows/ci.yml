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
  build:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          # Together, these are .ci/run.
          - {name: quick, command: .ci/run quick, output: build/steps}
          - {name: lint, command: .ci/run lint, output: build/steps}
          - {name: cluster, command: .ci/run cluster fuzz, output: build/steps}
          - {name: cuda, command: .ci/run cuda gpu compile, output: build/steps}
          - {name: python, command: .ci/run python, output: build/steps}
          - {name: sanitizers, command: .ci/run asan, output: build/steps}
          - {name: chart-and-docs, command: .ci/run chart docs, output: build/steps}
          - {name: packages, command: scripts/package, output: dist}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: debian:12
      options: --init --shm-size 2g  # the tests look for leaked processes, so orphans must be reaped
    env:
      CCACHE_DIR: /var/cache/ccache
    steps:
      - run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates git
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0  # scripts/lint-files compares with earlier commits
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - name: Install the CUDA toolkit of the image
        run: |
          grep -oE 'nvidia-[a-z0-9-]+==[0-9.]+' deploy/images/cuda.Dockerfile |
            xargs deploy/images/install-nvidia /usr/local/cuda
          echo /usr/local/cuda/bin >>"$GITHUB_PATH"
      - run: apt-get update && apt-get install --yes --no-install-recommends bzip2 ca-certificates curl
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/cache@v5
        with:
          path: /var/cache/ccache
          key: ccache-${{ matrix.name }}-${{ github.sha }}
          restore-keys: ccache-${{ matrix.name }}-
      - run: ${{ matrix.command }}
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: ${{ matrix.name }}
          path: ${{ matrix.output }}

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
