# SPDX-License-Identifier: Apache-2.0
"""A stand-in for a GPU that is a device of its own, with its values on the CPU.

It refuses operands from two devices and has autograd's device thread. strict_cuda.py checks the order of streams.
"""

import collections
import contextlib
import types

import torch
from torch.utils._pytree import tree_leaves, tree_map
from torch.utils.backend_registration import _setup_privateuseone_for_python_backend

from gossipgrad._base import staging

_setup_privateuseone_for_python_backend("gpu")
DEVICE, aten = torch.device("gpu", 0), torch.ops.aten
MAY_MIX = (aten.copy_.default, aten.index.Tensor, aten.index_put_.default)
copied = collections.Counter()  # bytes, "up" and "down"


class OnDevice(torch.Tensor):
    __torch_function__ = torch._C._disabled_torch_function_impl

    def __new__(cls, host):
        layout = {"strides": host.stride(), "storage_offset": host.storage_offset(), "dtype": host.dtype}
        tensor = torch.Tensor._make_wrapper_subclass(cls, host.shape, device=DEVICE, **layout)
        tensor.host = host
        return tensor

    def __repr__(self):
        return f"OnDevice({self.host})"

    def data_ptr(self):
        return self.host.data_ptr()

    def tolist(self):
        return self.host.tolist()

    @classmethod
    def __torch_dispatch__(cls, op, _, args=(), kwargs=None):
        kwargs = {name: value for name, value in (kwargs or {}).items() if name != "pin_memory"}
        tensors = [each for each in tree_leaves((args, kwargs)) if isinstance(each, torch.Tensor)]
        if any(each.dim() and not isinstance(each, cls) for each in tensors):
            if op not in MAY_MIX:
                raise RuntimeError(f"Expected all tensors to be on the same device: {op}")
            copied["up" if isinstance(args[0], cls) else "down"] += args[0].nbytes * (op is aten.copy_.default)
        leaves = torch.device(kwargs.get("device") or DEVICE).type != DEVICE.type
        if kwargs.get("device") and not leaves:
            kwargs["device"] = torch.device("cpu")
        result = op(*tree_map(on_host, args), **tree_map(on_host, kwargs))
        given = {id(on_host(each)): each for each in tensors if op._schema.is_mutable}

        def wrap(value):
            if leaves or not isinstance(value, torch.Tensor) or id(value) in given:
                return given.get(id(value), value)
            if op.is_view and args[0].is_inference() != torch.is_inference_mode_enabled():
                with torch.inference_mode(args[0].is_inference()):
                    return cls(value)
            return cls(value)

        return tree_map(wrap, result)


def on_host(value):
    return value.host if isinstance(value, OnDevice) else value


def factory(op):
    return lambda *args, **kwargs: OnDevice(op(*args, **{**kwargs, "device": torch.device("cpu"), "pin_memory": False}))


def copy_from(source, target, non_blocking=False):
    on_host(target).copy_(on_host(source))
    return target


library = torch.library.Library("aten", "IMPL")
library.impl("_copy_from", copy_from, "PrivateUse1")
for name in (
    "empty.memory_format",
    "empty_strided",
    "arange",
    "arange.start",
    "arange.start_step",
    "zeros",
    "ones",
    "full",
):
    packet, _, overload = name.partition(".")
    library.impl(name, factory(getattr(getattr(aten, packet), overload or "default")), "PrivateUse1")


class Instant:
    """A stream or an event."""

    def __init__(self, *_, **__):
        self.record = self.query = self.synchronize = self.wait_event = lambda *_: True


staging.device_type = lambda tensor: "cuda" if tensor.device == DEVICE else tensor.device.type
torch.cuda.Stream = torch.cuda.Event = torch.cuda.current_stream = Instant
torch.cuda.device = torch.cuda.stream = contextlib.nullcontext
torch.cuda.cudart = lambda: types.SimpleNamespace(cudaHostRegister=lambda *_: 0, cudaHostUnregister=lambda _: 0)
torch.accelerator.empty_cache = lambda: None
torch.Tensor.pin_memory = lambda tensor: tensor
