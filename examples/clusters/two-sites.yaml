# A language model on two sites of sixteen GPUs each, with a slow link between them. The figures are examples.
#   ggctl simulate -f examples/clusters/two-sites.yaml --workers 16,32 --set exchange.period=50
workers: 32
workers_per_host: 8
hosts_per_rack: 2             # a site is a rack
model:
  parameters: 124M
  layers: 12
  batch_size: 16
compute:
  step_time: 250 ms
  spread: 2%
network:
  bandwidth: 100 Gbit/s
  latency: 20 us
  uplink_bandwidth: 5 Gbit/s
  uplink_latency: 15 ms
exchange:
  encoding: bf16
