apiVersion: v2
name: gossipgrad
description: Trains neural networks on many machines; workers exchange their weights with one or two partners per step
type: application
version: 0.7.0
appVersion: "0.7.0"
kubeVersion: ">=1.29.0-0"
maintainers:
  - name: The GossipGraD authors
keywords:
  - machine-learning
  - distributed-training
  - gossip
  - gpu
  - rdma
annotations:
  artifacthub.io/license: Apache-2.0
  artifacthub.io/category: ai-machine-learning
  artifacthub.io/changes: |
    - {kind: added, description: First release}
