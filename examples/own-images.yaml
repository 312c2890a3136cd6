# LeNet on grey images of your own, packed by scripts/images-to-idx: see docs/own-data.md.
#   ggctl compare -f examples/own-images.yaml --set data.path=FOLDER --algorithms gossip-grad,allreduce -o html --out page.html
apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata:
  name: own-images
spec:
  model:
    name: lenet               # images of at least 16 x 16; mlp takes any size

  data:                       # paste the output of scripts/images-to-idx here
    format: idx
    path: own-images          # relative to this file's directory
    classes: 3
    mean: 0.2838              # mean of the training pixels, scaled to 0..1
    stddev: 0.2608            # their standard deviation

  learning_rate:
    base: 0.01                # for a small dataset; for a large one, try scaling: linear
    warmup_epochs: 2

  train:
    epochs: 15
    batch_size: 16            # per worker; a small set needs small batches

  workers:
    min: 4
    max: 4
