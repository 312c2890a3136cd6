# A coordinator for runs (the chart gossipgrad-run), with your own certificates and no pool.
# helm/gossipgrad/README.md#your-own-certificates creates the Secrets.
# Pod Security: restricted
coordinator:
  persistence: {size: 100Gi}
worker:
  replicas: 0
networkPolicy:
  enabled: true
tls:
  enabled: true
  secrets:
    coordinator: gossip-gossipgrad-coordinator-tls
    worker: gossip-gossipgrad-worker-tls
    submit: gossip-gossipgrad-submit-tls
    client: gossip-gossipgrad-admin-tls
