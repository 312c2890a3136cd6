# Daily et al., arXiv 1803.05880: ResNet-50 on 128 P100 GPUs with InfiniBand.
# The abstract gives only that. All else is our assumption; see bench/simulate/README.md.
workers: 128
workers_per_host: 4
model:
  name: resnet50
  batch_size: 32
compute:
  samples_per_second: 200
  spread: 2%
network:
  bandwidth: 100 Gbit/s
  latency: 2 us
  message_overhead: 1 us
exchange:                     # as in the authors' last code
  payload: weights-momentum
  overlap: step
