# SPDX-License-Identifier: Apache-2.0
"""Replaces the CUDA kernels of torch's operators by the one of operators.cc."""

import ctypes

import torch

from .runtime import BUILD

# These launch no kernel, so torch's own code serves them.
_ALLOCATIONS = {"empty", "empty_strided", "resize_", "set_", "record_stream", "_efficientzerotensor"}
_VIEWS = {"view", "as_strided", "unfold", "_reshape_alias", "view_as_real", "view_as_complex"}
_QUERIES = {"is_set_to", "_local_scalar_dense", "_fused_sdp_choice"}

_library = torch.library.Library("aten", "IMPL", "CUDA")


def _override_all(native):
    kept = _ALLOCATIONS | _VIEWS | _QUERIES
    for operator in torch._C._dispatch_get_all_op_names():
        space, name = operator.split("::")
        has_kernel = torch._C._dispatch_has_kernel_for_dispatch_key(operator, "CUDA") or name == "copy_"
        if space in ("aten", "fsdp") and has_kernel and name.partition(".")[0] not in kept:
            native.mock_override(space.encode(), name.encode())


def _override_softmax(name):
    """Adds the step from float16 to float32 that only CUDA's softmax has."""
    forward_into = getattr(torch.ops.aten, name).out
    backward_into = getattr(torch.ops.aten, f"{name}_backward_data").out

    def forward(values, dim, widens):
        values = values.float() if widens else values
        return forward_into(values, dim, False, out=values.new_empty(values.shape))

    def backward(gradient, output, dim, dtype):
        target = {backward_into._schema.arguments[-1].name: gradient.new_empty(gradient.shape)}
        return backward_into(gradient, output, dim, gradient.dtype, **target).to(dtype)

    _library.impl(name, forward)
    _library.impl(f"{name}_backward_data", backward)


def install():
    native = ctypes.CDLL(BUILD / "operators.so")
    _override_all(native)
    _override_softmax("_softmax")
    _override_softmax("_log_softmax")
    torch.cuda._lazy_call(native.mock_watch_allocator)
    torch.cuda._device_count_nvml = lambda: -1  # NVML would count the machine's real GPUs.
    torch.backends.cudnn.enabled = False
    torch.backends.cuda.enable_cudnn_sdp(False)
    torch.backends.cuda.enable_flash_sdp(False)
    torch.backends.cuda.enable_mem_efficient_sdp(False)
