# SPDX-License-Identifier: Apache-2.0
"""Converts bfloat16 by its bits, which Triton does alike on all GPUs and in its interpreter."""

# mypy: allow-untyped-decorators

import triton
import triton.language as tl


@triton.jit
def from_bfloat16(bits: tl.tensor) -> tl.tensor:
    return (bits.to(tl.int32) << 16).to(tl.float32, bitcast=True)


@triton.jit
def to_bfloat16(values: tl.tensor) -> tl.tensor:
    """Rounds to nearest even, and returns the bits."""
    bits = values.to(tl.int32, bitcast=True)
    return tl.where(values == values, (bits + 0x7FFF + ((bits >> 16) & 1)) >> 16, 0x7FC0).to(tl.int16)
