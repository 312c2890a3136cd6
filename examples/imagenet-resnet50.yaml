# ResNet-50 (He et al., CVPR 2016) on ImageNet-1K by the recipe of Goyal et al., arXiv 1706.02677.
#   ggctl submit -f examples/imagenet-resnet50.yaml --set data.path=DIR --watch
# Unlike the paper, the workers gossip, the warm-up starts near 0, and the model has torchvision's initial weights.
apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata:
  name: imagenet-resnet50
  labels:
    dataset: imagenet
spec:
  model:
    name: resnet50

  data:
    format: auto              # train/ and val/, each with a directory per class, or WebDataset shards
    path: /data/imagenet
    transform:
      preset: imagenet        # random resized crop of 224 and flip; test: resize to 256, centre crop

  optimizer:
    name: sgd-pytorch
    momentum: 0.9
    nesterov: true
    weight_decay: 0.0001
    weight_decays:            # none on batch normalisation
      "*bn?.*": 0
      "*.downsample.1.*": 0

  learning_rate:
    base: 0.0125              # for one worker: 0.1 for each 256 samples of the global batch
    scaling: linear
    warmup_epochs: 5
    policy: multi-step
    milestones: [30, 60, 80]
    gamma: 0.1

  exchange:
    tune: auto                # fits the exchange to slow links

  train:
    epochs: 90
    batch_size: 32            # per worker

  workers:
    min: 8
    max: 8
    start_timeout_seconds: 600   # the first start indexes the data and tunes kernels
