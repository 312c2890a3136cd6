# SPDX-License-Identifier: Apache-2.0
"""What is measured: the networks with their batches, and what is aimed at."""

# By threads, against the best configuration of PyTorch; bf16 has one for all.
NETWORKS = {
    "lenet": {"batch": 64},
    "lenet-bn": {"batch": 64},
    "cifarnet": {"batch": 100, "targets": {1: 1.4, 2: 2.7}},
    "cifarnet-full": {"batch": 100},
    "mlp": {"batch": 64},
    "cd-dnn": {"batch": 256},
    "resnet20": {"batch": 64},
    "resnet18": {"batch": 16, "targets": {1: 1.8, 2: 1.9}},
    "resnet50": {"batch": 16, "targets": {1: 1.4, 2: 1.5}},
    "googlenet": {"batch": 16, "targets": {1: 1.2, 2: 1.5}},
    "vgg-a": {"batch": 8, "targets": {1: 2.3, 2: 2.5}},
    "vgg16": {"batch": 8},
    "alexnet": {"batch": 32},
    "overfeat-fast": {"batch": 16},
}
# Models of timm, which we import from ONNX. Any other can be named with this prefix too.
TIMM_PREFIX = "timm/"
TIMM = [TIMM_PREFIX + name for name in
        ["mobilenetv2_100", "regnety_004", "efficientnet_b0", "vit_tiny_patch16_224", "convnext_atto"]]
TIMM_BATCH, TIMM_SHAPE, TIMM_CLASSES = 16, [3, 128, 128], 1000
TIMM_TARGET = 1.15  # in fp32 on two threads
QUICK = ["lenet", "cifarnet", "resnet20"]
BFLOAT16_TARGET = 1.3
LEAST = 1.0
# One step of this, for the peak of memory.
MEMORY_NETWORK = "resnet50"


def is_timm(network):
    return network.startswith(TIMM_PREFIX)


def target(network, threads, precision):
    if is_timm(network):
        return TIMM_TARGET if (threads, precision) == (2, "fp32") else LEAST
    targets = NETWORKS[network].get("targets")
    if targets is None:
        return LEAST
    return BFLOAT16_TARGET if precision == "bf16" else targets.get(threads, LEAST)
