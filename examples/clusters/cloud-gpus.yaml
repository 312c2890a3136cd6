# Rented hosts with four GPUs each, in racks whose uplinks are oversubscribed. The figures are examples.
#   ggctl simulate -f examples/clusters/cloud-gpus.yaml --set exchange.schedule=hierarchical
workers: 256
workers_per_host: 4
hosts_per_rack: 16
model:
  name: resnet50
  batch_size: 128
compute:
  samples_per_second: 800     # of one GPU
  spread: 4%
stragglers:
  share: 1%
  slowdown: 1.2
network:
  bandwidth: 25 Gbit/s        # shared by the GPUs of a host
  latency: 50 us
  message_overhead: 20 us
  switch_cost: 52%            # over TCP; see ethernet-1g.yaml
  collision_cost: 131%
  host_bandwidth: 10 GB/s
  uplink_bandwidth: 200 Gbit/s
  uplink_latency: 20 us
failures:
  host_mtbf: 30 days
exchange:
  encoding: bf16
