# CD-DNN, 45 million parameters in fully connected layers, on synthetic frames: the case for hybrid parallelism.
#   ggctl local run -f examples/speech-cd-dnn.yaml
apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata:
  name: speech-cd-dnn
spec:
  model:
    name: cd-dnn

  data:
    format: synthetic
    shape: [1, 11, 39]        # 11 frames of 39 features
    classes: 9304
    train_samples: 10240
    test_samples: 256

  learning_rate:
    base: 0.01

  exchange:
    algorithm: hybrid
    group_size: 0             # the size that sends the fewest bytes; 2 would survive a lost worker

  train:
    epochs: 1
    batch_size: 32
    seed: 1

  workers:
    min: 4
    max: 4
