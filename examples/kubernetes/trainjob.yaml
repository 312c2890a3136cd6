# An unchanged DDP program under Kubeflow Trainer. ggrun reads the variables that the stock runtime sets for torchrun.
# It needs no coordinator. The image comes from deploy/images/pytorch.Dockerfile.
apiVersion: trainer.kubeflow.org/v1alpha1
kind: TrainJob
metadata:
  name: plain-ddp
spec:
  runtimeRef:
    name: torch-distributed
  trainer:
    image: registry.example.com/train:1
    command: [ggrun, plain_ddp.py]
    numNodes: 2
