# SPDX-License-Identifier: Apache-2.0
# Runs one command in a Debian container for the other workflows, and keeps its output as an artifact.
name: Job

on:
  workflow_call:
    inputs:
      name: {type: string, required: true, description: Names the artifact and the compiler cache}
      command: {type: string, required: true}
      output: {type: string, default: build/steps}
      minutes: {type: number, default: 180}
      runner: {type: string, default: ubuntu-24.04}
      container-options: {type: string, default: ""}
      skips-fail: {type: boolean, default: false, description: Fails the job if a whole step is skipped}

permissions:
  contents: read

jobs:
  run:
    runs-on: ${{ inputs.runner }}
    timeout-minutes: ${{ inputs.minutes }}
    container:
      image: debian:12
      # The tests look for leaked processes, so orphans must be reaped. They need privileges for
      # namespaces, mounts, FUSE and containers of their own.
      options: --init --shm-size 2g --privileged ${{ inputs.container-options }}
      volumes:  # podman and buildah cannot keep their overlays on the container's own
        - /var/lib/containers
        - /tmp
    env:
      CCACHE_DIR: /var/cache/ccache
      GG_SKIPS_FAIL: ${{ inputs.skips-fail && '1' || '' }}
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
      - run: scripts/install-toolchain /opt/toolchain && echo /opt/toolchain/bin >>"$GITHUB_PATH"
      - uses: actions/cache/restore@v5
        with:
          path: /var/cache/ccache
          key: ccache-programs-${{ github.sha }}
          restore-keys: ccache-programs-
      - uses: actions/cache@v5
        with:
          path: /var/cache/ccache
          key: ccache-${{ inputs.name }}-${{ github.sha }}
          restore-keys: ccache-${{ inputs.name }}-
      - uses: actions/cache@v5
        with:
          path: ~/.cache/gossipgrad  # what clang-tidy and mypy have seen
          key: lint-${{ inputs.name }}-${{ github.sha }}
          restore-keys: lint-${{ inputs.name }}-
        if: ${{ inputs.name == 'lint' }}
      - run: ${{ inputs.command }}
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: ${{ inputs.name }}
          path: ${{ inputs.output }}
