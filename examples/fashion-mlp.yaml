# A fully connected network on Fashion-MNIST: quick, good for trying things out.
#   ggctl local run -f examples/fashion-mlp.yaml --workers 2
apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata:
  name: fashion-mlp
  labels:
    dataset: fashion-mnist
spec:
  model:
    name: mlp
    hidden: [256, 128]        # widths of the hidden layers
    dropout: 0.1              # reduces overfitting

  data:
    format: idx
    path: /usr/share/datasets/fashion-mnist   # Debian: apt install dataset-fashion-mnist
    mean: 0.2860
    stddev: 0.3530
    exchange: ring

  optimizer:
    momentum: 0.9
    weight_decay: 0.0001

  learning_rate:
    base: 0.02
    scaling: linear
    max_scaled: 0.1
    warmup_epochs: 1
    policy: cosine

  exchange:
    tune: auto                # fits the exchange to slow links

  train:
    epochs: 5
    batch_size: 64
    seed: 1

  workers:
    min: 4
    max: 4
