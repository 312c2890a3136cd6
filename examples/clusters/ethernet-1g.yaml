# Sixteen office machines on gigabit Ethernet that train on their CPUs. The figures are examples: put in your own.
#   ggctl simulate -f examples/clusters/ethernet-1g.yaml
# docs/simulate.md lists all fields. To override one: --set exchange.encoding=int8
workers: 16
model:
  name: resnet18              # of the zoo; or file: model.onnx; or parameters: 124M
  batch_size: 32              # per worker
compute:
  step_time: 700 ms           # of one worker alone
  spread: 5%                  # standard deviation from step to step
network:
  bandwidth: 1 Gbit/s         # of each host, in each direction
  latency: 200 us             # one way: half of what ping shows
  message_overhead: 20 us
  switch_cost: 52%            # what changing partners cost over TCP in bench/simulate/README.md
  collision_cost: 131%
