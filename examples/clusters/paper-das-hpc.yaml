# Das et al., arXiv 1602.06709: VGG-A with a global batch of 512 on 128 CPU nodes.
# Speed and network are our assumptions; see bench/simulate/README.md.
workers: 128
model:
  name: vgg-a
  global_batch: 512
compute:
  flops: 1.5 TFLOP/s          # sustained
  spread: 2%
network:
  bandwidth: 56 Gbit/s
  latency: 2 us
  message_overhead: 1 us
