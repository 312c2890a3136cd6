# SPDX-License-Identifier: Apache-2.0
"""Gives the CUDA build of torch GPUs whose operators run on the CPU. tests/support/mock_cuda/README.md describes them.

It must be imported before torch, which the tests' sitecustomize does wherever MOCK_CUDA_BUILD is set.
"""

from .runtime import compute_for, count, use_on_host

# isort: split
from . import codec, compiler, kernels, operators, threads

__all__ = ["compiler", "compute_for", "count", "use_on_host"]

operators.install()
kernels.install()
codec.install()
threads.install()
