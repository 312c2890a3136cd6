# Workers that run PyTorch scripts from your image. Combine with gpu or job if you like.
# Pod Security: restricted
worker:
  image: registry.example.com/team/train:1
  allowScripts: true
  shmSize: 2Gi
  resources:
    requests: {cpu: "4", memory: 8Gi}
    limits: {cpu: "4", memory: 8Gi}
