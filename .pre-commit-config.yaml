# SPDX-License-Identifier: Apache-2.0
# The checks of scripts/check that need neither a build nor torch. Set-up: scripts/install-deps lint && pre-commit install
repos:
  - repo: local
    hooks:
      - {id: format, name: Format C++, entry: scripts/fix-format, language: system, pass_filenames: false, files: '\.(cc|h|cu)$'}
      - {id: layers, name: Layers, entry: scripts/check-layers, language: system, pass_filenames: false, files: '\.(cc|h|cu|cmake)$'}
      - {id: rules, name: Rules, entry: scripts/check-rules, language: system, pass_filenames: false}
      - {id: links, name: Links, entry: scripts/check-links, language: system, pass_filenames: false, always_run: true}
      - {id: shell, name: Shell scripts, entry: scripts/check-shell, language: system, pass_filenames: false, types: [shell]}
