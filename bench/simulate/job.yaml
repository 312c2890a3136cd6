# The job that scripts/bench simulate times. The benchmark sets model, batch, exchange and workers.
apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata:
  name: simulate
spec:
  data:
    format: synthetic
    train_samples: 16384
    exchange: none
  learning_rate:
    base: 0.001
  train:
    epochs: 1000
    evaluate_every_epochs: 0
