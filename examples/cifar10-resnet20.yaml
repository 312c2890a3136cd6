# ResNet-20 on CIFAR-10 by the recipe of He et al., CVPR 2016, section 4.2, on four workers that gossip.
#   ggctl local run -f examples/cifar10-resnet20.yaml --set data.path=DIR
# The paper subtracts a mean for each pixel; the preset normalises each channel.
apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata:
  name: cifar10-resnet20
  labels:
    dataset: cifar10
spec:
  model:
    name: resnet20

  data:
    format: auto              # CIFAR's binary files, class directories of images, or WebDataset shards
    path: /data/cifar10
    transform:
      preset: cifar           # pad by 4, crop 32 x 32 at random, flip; CIFAR-10's mean and deviation

  optimizer:
    name: sgd-pytorch
    momentum: 0.9
    weight_decay: 0.0001

  learning_rate:
    base: 0.1                 # for the global batch of 128
    policy: multi-step
    milestones: [82, 123]     # the paper's steps 32,000 and 48,000
    gamma: 0.1

  exchange:
    tune: auto                # fits the exchange to slow links

  train:
    epochs: 164               # 64,000 steps
    batch_size: 32            # per worker

  workers:
    min: 4
    max: 4
