apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata: {name: run}
spec:
  script:
    ddp: true
    command: |
      python \
        train.py
        --note "a b"
