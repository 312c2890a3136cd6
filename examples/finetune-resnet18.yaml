# Fine-tunes a pretrained ResNet-18 on your photographs, one directory per class.
#   examples/export-resnet18 DIR resnet18.onnx
#   ggctl local run -f examples/finetune-resnet18.yaml --set data.path=DIR --set model.file=resnet18.onnx
apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata:
  name: finetune-resnet18
spec:
  model:
    file: resnet18.onnx       # paths here are relative to this file's directory

  data:
    format: auto
    path: photos              # without test/ or val/, a tenth is held out
    transform:
      preset: imagenet        # the size, mean and deviation that the weights were trained with
      crop_scale: [0.5, 1.0]  # milder than ImageNet's crops, for a short run

  optimizer:
    name: adamw
    weight_decay: 0.01
    rate_factors: {"*": 1, "fc.*": 10}   # nothing is frozen; the new last layer starts from random weights

  learning_rate:
    base: 0.001               # lower it if the test accuracy falls after the first epochs
    warmup_epochs: 1
    policy: cosine

  exchange:
    tune: auto                # fits the exchange to slow links

  train:
    epochs: 20                # for a small set; `ggctl init --model` fits them to yours
    batch_size: 8             # per worker

  workers:
    min: 2
    max: 2
    start_timeout_seconds: 600   # the first start indexes the data and tunes kernels
