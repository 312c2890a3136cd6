# SPDX-License-Identifier: Apache-2.0
"""Lets one script run on the CPU and on GPUs. A test marked `gpu` sets TEST_DEVICE=cuda.

| Variable | Meaning |
| --- | --- |
| TEST_MACHINE_RANKS | So many ranks pose as one machine |
| TEST_SITES | A letter for each rank, which names its site |
| TEST_FIRST_GPU | The ranks take the GPUs from this one on, and say so with `device_id=` |
"""

import collections
import os
import sys

import torch
import torch.distributed as dist

DEVICE = os.environ.get("TEST_DEVICE", "cpu")
ON_GPU = DEVICE == "cuda"
mock_cuda = sys.modules.get("mock_cuda")
_COUNTERS = "waits", "stalls", "operators", "kernels", "codec_calls", "download_bytes", "upload_bytes"
_COUNTERS += ("registered_bytes", "collectives")


def init_process_group(**options):
    """Selects this rank's GPU, if the test has any, and joins the launcher's group."""
    if size := os.environ.get("TEST_MACHINE_RANKS"):
        os.environ["GROUP_RANK"] = str(int(os.environ["RANK"]) // int(size))
    if sites := os.environ.get("TEST_SITES"):
        os.environ["GOSSIPGRAD_SITE"] = sites[int(os.environ["RANK"])]
    if ON_GPU:
        torch.cuda.set_device(int(os.environ["LOCAL_RANK"]) + int(os.environ.get("TEST_FIRST_GPU", 0)))
    if "TEST_FIRST_GPU" in os.environ:
        options["device_id"] = torch.device("cuda", torch.cuda.current_device())
    dist.set_debug_level_from_env()  # Torch has read it in the fork server.
    dist.init_process_group("nccl" if ON_GPU else "gloo", **options)


def randn(*shape, **options):
    """Draws on the CPU, so that all devices get the same values."""
    return torch.randn(*shape, **options).to(DEVICE)


def counts():
    """Returns the mock's counters. Without the mock, all are 0."""
    return collections.Counter({name: mock_cuda.count(name) for name in _COUNTERS if mock_cuda})
