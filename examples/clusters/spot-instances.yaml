# Pre-emptible hosts with one GPU each: uneven, and often gone. The figures are examples.
#   ggctl simulate -f examples/clusters/spot-instances.yaml
workers: 128
model:
  name: resnet50
  batch_size: 64
compute:
  step_time: 300 ms
  spread: 15%
stragglers:
  count: 1
  slowdown: 3
network:
  bandwidth: 10 Gbit/s
  latency: 250 us
  message_overhead: 20 us
  switch_cost: 52%            # over TCP; see ethernet-1g.yaml
  collision_cost: 131%
failures:
  host_mtbf: 4 hours
  detection: 3 s
  regroup: 1 s
