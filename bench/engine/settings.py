# SPDX-License-Identifier: Apache-2.0
"""What is measured: the networks with their batches."""

NETWORKS = {
    "lenet": {"batch": 64},
    "lenet-bn": {"batch": 64},
    "cifarnet": {"batch": 100},
    "cifarnet-full": {"batch": 100},
    "mlp": {"batch": 64},
    "cd-dnn": {"batch": 256},
    "resnet20": {"batch": 64},
    "resnet18": {"batch": 16},
    "resnet50": {"batch": 16},
    "googlenet": {"batch": 16},
    "vgg-a": {"batch": 8},
    "vgg16": {"batch": 8},
    "alexnet": {"batch": 32},
    "overfeat-fast": {"batch": 16},
}
# Models of timm, which we import from ONNX. Any other can be named with this prefix too.
TIMM_PREFIX = "timm/"
TIMM = [TIMM_PREFIX + name for name in
        ["mobilenetv2_100", "regnety_004", "efficientnet_b0", "vit_tiny_patch16_224", "convnext_atto"]]
TIMM_BATCH, TIMM_SHAPE, TIMM_CLASSES = 16, [3, 128, 128], 1000
QUICK = ["lenet", "cifarnet", "resnet20"]
# One step of this, for the peak of memory.
MEMORY_NETWORK = "resnet50"


def is_timm(network):
    return network.startswith(TIMM_PREFIX)
