# LeNet on Fashion-MNIST: four workers that gossip. About 90 % test accuracy in a few minutes on two cores.
#   ggctl local run -f examples/fashion-lenet.yaml
# For all fields see ggctl explain or docs/job-file.md. To override one: --set train.epochs=3
apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata:
  name: fashion-lenet
  labels:
    dataset: fashion-mnist
spec:
  model:
    name: lenet               # two convolutions, two fully connected layers; 431,080 parameters

  data:
    format: idx               # 60,000 training and 10,000 test images of 28 x 28; gzip files are read directly
    path: /usr/share/datasets/fashion-mnist   # Debian: apt install dataset-fashion-mnist
    mean: 0.2860              # mean of the training pixels, scaled to 0..1
    stddev: 0.3530            # their standard deviation
    exchange: ring            # used samples move to the next worker, so every worker sees all the data

  optimizer:
    name: sgd
    momentum: 0.9
    weight_decay: 0.0005

  learning_rate:
    base: 0.01                # good for one worker with batches of 64
    scaling: linear           # multiply by the number of workers, as the global batch grows with it
    max_scaled: 0.1           # upper limit of the scaled learning rate
    warmup_epochs: 1          # the scaled learning rate is too high at the start
    policy: cosine            # down to 0 at the last step

  exchange:
    # The default algorithm, gossip-grad, has one partner per step, and two from eight workers on.
    schedule: dissemination   # for any number of workers; an update reaches all workers in ceil(log2 p) steps
    rotate: true              # change partners every round
    tune: auto                # on slow links, choose the algorithm and settings that hide the exchange

  train:
    epochs: 10
    batch_size: 64            # per worker
    seed: 1                   # same seed, same weights, samples and partners

  workers:
    min: 4
    max: 4
