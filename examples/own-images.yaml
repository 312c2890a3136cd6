# LeNet on grey images of your own, one directory per class: see docs/own-data.md.
#   examples/draw-shapes FOLDER
#   ggctl compare -f examples/own-images.yaml --set data.path=FOLDER --algorithms gossip-grad,allreduce -o html --out page.html
apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata:
  name: own-images
spec:
  model:
    name: lenet               # images of at least 16 x 16; mlp takes any size

  data:                       # `ggctl data inspect FOLDER` shows the classes, mean and deviation
    format: image-folder
    path: own-images          # holds train/CLASS/ and test/CLASS/; relative to this file's directory
    mean: 0.2838              # mean of the training pixels, scaled to 0..1
    stddev: 0.2608            # their standard deviation
    transform:
      grayscale: true         # one channel instead of three

  learning_rate:
    base: 0.01                # for a small dataset; for a large one, try scaling: linear
    warmup_epochs: 2

  exchange:
    tune: auto                # fits the exchange to slow links

  train:
    epochs: 15
    batch_size: 16            # per worker; a small set needs small batches

  workers:
    min: 4
    max: 4
