apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata:
  name: Bad_Job
spec:
  model:
    nmae: lenet
  data:
    path: /data
    stddev: 0
  exchange:
    schedule: hypercub
  train:
    epochs: five
