apiVersion: v2
name: gossipgrad-run
description: One training run as an Indexed Job, on the coordinator of a gossipgrad release
type: application
version: 0.7.0
appVersion: "0.7.0"
kubeVersion: ">=1.29.0-0"
maintainers:
  - name: The GossipGraD authors
annotations:
  artifacthub.io/license: Apache-2.0
  artifacthub.io/category: ai-machine-learning
