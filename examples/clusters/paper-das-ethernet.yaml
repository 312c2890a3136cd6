# Das et al., arXiv 1602.06709: 16 AWS nodes on Ethernet.
# Model, batch, speed and network are our assumptions; see bench/simulate/README.md.
workers: 16
model:
  name: vgg-a
  global_batch: 256
compute:
  flops: 1 TFLOP/s            # sustained
  spread: 2%
network:
  bandwidth: 10 Gbit/s
  latency: 50 us
  message_overhead: 20 us
