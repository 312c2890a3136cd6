# SPDX-License-Identifier: Apache-2.0
# The recipe of examples/fashion-lenet.yaml with the default exchange. main.py sets the model, the sizes and the method.
apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata:
  name: tuning
spec:
  data: {format: idx, path: /usr/share/datasets/fashion-mnist, mean: 0.2860, stddev: 0.3530}
  optimizer: {name: sgd, momentum: 0.9, weight_decay: 0.0005}
  learning_rate: {base: 0.01, scaling: linear, max_scaled: 0.1, warmup_epochs: 1, policy: cosine}
  train: {evaluate_every_epochs: 0}
  workers: {threads: 1}
