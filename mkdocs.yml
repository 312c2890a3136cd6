# SPDX-License-Identifier: Apache-2.0
# The manual as a site: scripts/site. The pages under repository/ come from scripts/site_hooks.py.
site_name: GossipGraD
site_description: Train neural networks on clusters by gossip instead of all-reduce
site_dir: build/site
use_directory_urls: false
hooks: [scripts/site_hooks.py]
exclude_docs: /pictures/draw
not_in_nav: |
  /repository/

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  font: false
  features: [navigation.tabs, navigation.indexes, navigation.footer, content.code.copy, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default, toggle: {icon: material/weather-night, name: Dark mode}}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, toggle: {icon: material/weather-sunny, name: Light mode}}

markdown_extensions:
  - toc:
      permalink: true
      # The same anchors as on GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
  - pymdownx.highlight
  # No fence for Mermaid, which the theme would fetch from a CDN. docs/pictures/draw makes the diagrams.
  - pymdownx.superfences

plugins:
  - search:
      separator: '[\s\-.,:=()/]+'
  - mkdocstrings:
      handlers:
        python:
          paths: [python]
          options:
            allow_inspection: false  # reads the sources and imports nothing
            filters: ["!^_"]
            members_order: source
            show_root_heading: true
            show_if_no_docstring: true
            show_source: false
            separate_signature: true
            show_signature_annotations: true
            show_attribute_values: false

nav:
  - Train:
      - README.md
      - install.md
      - A script that gossips:
          - Your own loop: pytorch.md
          - Trainer, Lightning, Accelerate: frameworks.md
          - rented-machines.md
          - Tutorial: tutorial.md
      - A built-in job: [built-in.md, own-data.md, own-model.md]
      - An unchanged program: ggrun.md
      - how-it-works.md
      - limits.md
      - glossary.md
      - Examples: repository/examples/README.md
  - Operate:
      - Other ways to launch:
          - launchers.md
          - Kubernetes: kubernetes.md
          - Kustomize: repository/deploy/kustomize/README.md
          - deploying.md
          - systemd: repository/deploy/systemd/README.md
          - Containers: repository/deploy/images/README.md
      - security.md
      - checkpoints.md
      - bucket.md
      - stops.md
      - cuda.md
      - rdma.md
      - simulate.md
      - Monitoring: repository/deploy/monitoring/README.md
      - upgrading.md
  - Fix a problem:
      - troubleshooting.md
      - slow-jobs.md
      - reference/long-links.md
      - Alerts: repository/deploy/monitoring/runbooks.md
      - Report a vulnerability: repository/SECURITY.md
  - Reference:
      - python.md
      - reference/script-rules.md
      - reference/ggrun-rules.md
      - reference/ddp-saves.md
      - job-file.md
      - ggctl.md
      - environment.md
      - Metrics: repository/deploy/monitoring/metrics.md
      - page.md
      - Helm values: repository/helm/gossipgrad/README.md
      - Helm values of a run: repository/helm/gossipgrad-run/README.md
      - Algorithms:
          - algorithms/README.md
          - algorithms/gossip-grad.md
          - algorithms/sign-mean.md
          - algorithms/coded.md
          - algorithms/outer-optimizers.md
          - algorithms/schedules.md
          - algorithms/encodings.md
          - algorithms/guards.md
      - Built-in engine:
          - engine.md
          - Models: repository/model/zoo/README.md
      - File formats:
          - formats/job.md
          - formats/datasets.md
          - formats/onnx.md
          - formats/checkpoints.md
          - formats/graph.md
      - Changelog: repository/CHANGELOG.md
  - Benchmarks:
      - benchmarks/README.md
      - benchmarks/pytorch.md
      - benchmarks/quality.md
      - benchmarks/faults.md
      - benchmarks/network.md
      - benchmarks/ggrun.md
      - benchmarks/checkpoints.md
      - benchmarks/scale.md
      - benchmarks/engine.md
      - benchmarks/build.md
  - Maintainers:
      - Contributing: repository/CONTRIBUTING.md
      - Architecture: repository/ARCHITECTURE.md
      - Tests: repository/tests/README.md
