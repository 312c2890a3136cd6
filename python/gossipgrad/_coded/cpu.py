# SPDX-License-Identifier: Apache-2.0
"""Calls the C++ kernels of kernels/codec, which run without the GIL. It implements `kernels.Kernels`."""

from __future__ import annotations

import ctypes
import functools
from pathlib import Path

from torch import Tensor

from .._launch.programs import program
from .reference import store
from .tiles import Table


@functools.cache
def _library() -> ctypes.CDLL:
    prefix = Path(program("gg-worker")).resolve().parents[1]
    return ctypes.CDLL(str(prefix / "lib/gossipgrad/libgossipgrad_codec.so"))


def _batch(table: Table, seed: int) -> ctypes.Array[ctypes.c_int64]:
    return (ctypes.c_int64 * 5)(table.entries.data_ptr(), len(table.tiles), table.bits, seed, table.message_bytes)


def _pointer(tensor: Tensor | None) -> ctypes.c_void_p:
    assert tensor is None or (tensor.is_cpu and tensor.is_contiguous())
    return ctypes.c_void_p(None if tensor is None else tensor.data_ptr())


def encode(table: Table, seed: int, values: Tensor, feedback: Tensor | None, noise: Tensor | None) -> Tensor:
    messages = table.new_messages()
    floats = values.float()
    _library().gg_encode_v1(_batch(table, seed), *map(_pointer, (floats, feedback, noise, messages)))
    return messages


def decode(table: Table, seed: int, messages: Tensor, weight: float, values: Tensor) -> None:
    assert messages.shape[::2] == (table.part_count, table.message_bytes)
    floats = values.float()
    senders = ctypes.c_int64(messages.shape[1])
    _library().gg_decode_v1(_batch(table, seed), _pointer(messages), senders, ctypes.c_float(weight), _pointer(floats))
    if floats is not values:
        store(values, floats)
