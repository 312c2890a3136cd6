# GoogLeNet on ImageNet-1K by Caffe's models/bvlc_googlenet/quick_solver.prototxt.
#   ggctl submit -f examples/imagenet-googlenet.yaml --set data.path=DIR --watch
# It departs from Caffe in two ways:
# - Caffe trains one batch of 32. Here each of four workers does, so an epoch has a quarter of the steps, and the
#   learning rate grows with the square root of the workers. With one worker it is Caffe's schedule.
# - Images are RGB instead of BGR, and are resized from the originals instead of read from an LMDB.
apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata:
  name: imagenet-googlenet
  labels:
    dataset: imagenet
spec:
  model:
    name: googlenet           # with both auxiliary classifiers

  data:
    format: auto              # train/ and val/, each with a directory per class, or WebDataset shards
    path: /data/imagenet
    mean: [0.4824, 0.4588, 0.4078]   # Caffe subtracts 123, 117 and 104 ...
    stddev: 0.00392157        # ... from pixels in 0..255, and does not scale them
    transform:
      resize: [256, 256]
      random_crop: [224]
      center_crop: [224]
      flip: horizontal

  optimizer:
    name: sgd                 # Caffe's update rule
    momentum: 0.9
    weight_decay: 0.0002
    weight_decays: {"*.bias": 0}
    rate_factors: {"*.bias": 2}

  learning_rate:
    base: 0.01
    scaling: sqrt
    policy: poly
    power: 0.5

  exchange:
    tune: auto                # fits the exchange to slow links

  train:
    epochs: 60                # 2,400,000 steps of 32
    batch_size: 32            # per worker

  workers:
    min: 4
    max: 4
    start_timeout_seconds: 600   # the first start indexes the data and tunes kernels
