# Shen et al., arXiv 1906.12043: ResNet-18 and VGG-16 on 16 GTX 1080 Ti GPUs.
# The abstract gives only that. All else is our assumption; see bench/simulate/README.md.
workers: 16
workers_per_host: 4
model:
  name: resnet18
  batch_size: 32
compute:
  flops: 5 TFLOP/s            # sustained
  spread: 2%
network:
  bandwidth: 10 Gbit/s
  latency: 50 us
  message_overhead: 20 us
