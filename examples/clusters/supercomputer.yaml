# 131,072 accelerators on InfiniBand: more than a real job takes, to see how each method scales. The figures are examples.
#   ggctl simulate -f examples/clusters/supercomputer.yaml --workers 1024,131072
workers: 131072
workers_per_host: 4
hosts_per_rack: 32
model:
  name: resnet50
  batch_size: 128
compute:
  step_time: 100 ms
  spread: 3%
network:
  bandwidth: 400 Gbit/s
  latency: 2 us
  message_overhead: 1 us
  host_bandwidth: 50 GB/s
  host_latency: 1 us
  uplink_bandwidth: 6.4 Tbit/s
  uplink_latency: 1 us
failures:
  host_mtbf: 5 years
