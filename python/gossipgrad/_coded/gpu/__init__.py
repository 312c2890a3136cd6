# SPDX-License-Identifier: Apache-2.0
"""The codec as Triton kernels, which implement `kernels.Kernels`. The host never waits for them.

Encoding launches two kernels, and a third if it measures the noise. Decoding launches one. None uses atomics, so equal
inputs give equal results. Arithmetic that a device might round in its own way occurs only in the encoder.

Besides its messages, `encode` allocates 1,152 bytes of scratch for each tile, which is 0.44% of a full float32 tile.
`decode` allocates nothing. A kernel has one variant for each type and width, whatever the sizes and alignments are.
"""

from __future__ import annotations

from typing import Any

import torch
import triton
from torch import Tensor

from ..reference import GRID_STEPS, KEPT_SHARES
from ..tiles import MAX_SIDE, Table
from .balancing import balance_kernel
from .decoding import decode_kernel
from .encoding import encode_kernel, noise_kernel
from .groups import GROUP_BLOCKS, TILE_GROUPS

# A warp takes two rows or blocks at a time.
_BALANCE_OPTIONS = {"num_warps": 16, "num_stages": 1, "enable_fp_fusion": True}
_ENCODE_OPTIONS = {"num_warps": 4, "num_stages": 1, "enable_fp_fusion": True}
_DECODE_OPTIONS = {"num_warps": 4, "num_stages": 1, "enable_fp_fusion": False}
_NOISE_OPTIONS = {"num_warps": 1, "enable_fp_fusion": True}


def _group_grid(table: Table) -> tuple[int, int]:
    return len(table.tiles), -(-table.max_blocks // GROUP_BLOCKS.value)


def _constants(bits: int) -> tuple[int, float, float]:
    return bits, GRID_STEPS[bits], KEPT_SHARES[bits]


def encode(table: Table, seed: int, values: Tensor, feedback: Tensor | None, noise: Tensor | None) -> Tensor:
    messages = table.new_messages()
    if count := len(table.tiles):
        gains = values.new_empty((count, MAX_SIDE), dtype=torch.float32)
        squares = gains.new_empty((count, TILE_GROUPS.value))
        errors = (gains if feedback is None else feedback).view(torch.int16)  # Without feedback, it is never accessed.
        shared = table.entries, values, errors, gains, messages, table.message_bytes, int(feedback is not None)
        with torch.cuda.device(values.get_device()):
            balance_kernel[count,](*shared, table.bits, **_BALANCE_OPTIONS)
            encode_kernel[_group_grid(table)](*shared, squares, seed, *_constants(table.bits), **_ENCODE_OPTIONS)
            if noise is not None:
                noise_kernel[count,](table.entries, squares, noise, messages, table.message_bytes, **_NOISE_OPTIONS)
    return messages


def decode(table: Table, seed: int, messages: Tensor, weight: float, values: Tensor) -> None:
    if table.tiles:
        numbers = seed, table.message_bytes, messages.shape[1], float(weight)
        with torch.cuda.device(values.get_device()):
            decode_kernel[_group_grid(table)](table.entries, messages, values, *numbers, table.bits, **_DECODE_OPTIONS)


def _compile(kernel: Any, *arguments: object, **options: object) -> Any:
    """Compiles a kernel for these arguments, in which a dtype stands for a tensor."""
    compiled = kernel.warmup(*arguments, grid=(1,), **options)
    if compiled is not None:  # Triton's interpreter compiles nothing.
        # Older Tritons also compile a launcher in C for each kernel. This puts it into their cache.
        triton.runtime.driver.active.launcher_cls(compiled.src, compiled.metadata)
    return compiled


def compile_kernels(dtype: torch.dtype, bits: int) -> dict[str, Any]:
    """Compiles all that `encode` and `decode` launch for this type and width, and returns the kernels by name.

    Any thread may call this, and it compiles for that thread's current device. It launches and allocates nothing.
    """
    tiles = torch.int64
    floats = torch.float32
    messages = torch.uint8
    shared = tiles, dtype, torch.int16, floats, messages, 0, 0
    return {
        "balance": _compile(balance_kernel, *shared, bits, **_BALANCE_OPTIONS),
        "encode": _compile(encode_kernel, *shared, floats, 0, *_constants(bits), **_ENCODE_OPTIONS),
        "noise": _compile(noise_kernel, tiles, floats, floats, messages, 0, **_NOISE_OPTIONS),
        "decode": _compile(decode_kernel, tiles, messages, dtype, 0, 0, 0, 1.0, bits, **_DECODE_OPTIONS),
    }
