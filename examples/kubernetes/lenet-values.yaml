# Values of helm/gossipgrad-run for examples/fashion-lenet.yaml: the claim `datasets` holds the directory fashion-mnist.
workers: 2
job:
  data: {path: /data/fashion-mnist}
  train: {epochs: 1}
volumes:
  - name: data
    persistentVolumeClaim: {claimName: datasets}
volumeMounts:
  - {name: data, mountPath: /data, readOnly: true}
