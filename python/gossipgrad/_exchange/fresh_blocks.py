# SPDX-License-Identifier: Apache-2.0
"""The codes of worker/exchange/fresh/README.md in torch's operations, with the bits of worker/exchange/fresh/blocks.h.

Values are float32 matrices with one block in each row, and codes are uint8 matrices. Scales, tops and steps are int16
vectors. Nothing here waits for the device.
"""

from __future__ import annotations

import torch
from torch import Tensor

from .chunks import BLOCK

EXACT_BITS = 32
_LEAST_SCALE = 2.0**-100
_OCTAVE = 128  # in the upper 16 bits of a float32
_MAX_STEP = 2 * _OCTAVE


def largest_code(bits: int) -> int:
    return (1 << bits - 1) - 1


def largest_of(values: Tensor) -> Tensor:
    """Returns each block's largest magnitude, which is not finite if any of its values is not."""
    return (values.view(torch.int32) & 0x7FFFFFFF).amax(1).view(torch.float32)


def scales_for(needed: Tensor) -> Tensor:
    """Rounds the distances between two codes up to bfloat16."""
    return ((needed.clamp(min=_LEAST_SCALE).view(torch.int32) + 0xFFFF) >> 16).short()


def _factors(scales: Tensor) -> Tensor:
    return (scales.int() << 16).view(torch.float32)[:, None]


def _pack(codes: Tensor, bits: int) -> Tensor:
    if bits == 16:
        return codes.short().view(torch.uint8)
    narrow = codes.char()
    return (narrow if bits == 8 else narrow[:, : BLOCK // 2] & 15 | narrow[:, BLOCK // 2 :] << 4).view(torch.uint8)


def _unpack(codes: Tensor, bits: int) -> Tensor:
    if bits == 16:
        return codes.view(torch.int16)
    narrow = codes.view(torch.int8)
    return narrow if bits == 8 else torch.cat([narrow << 4, narrow], 1) >> 4


def encode_linear(values: Tensor, largest: Tensor, bits: int) -> tuple[Tensor, Tensor]:
    """Returns the scales and the codes."""
    if bits == EXACT_BITS:
        return torch.zeros_like(largest, dtype=torch.int16), values.view(torch.uint8)
    scales = scales_for(largest * (1 / largest_code(bits)))
    return scales, _pack((values * _factors(scales).reciprocal()).round_(), bits)


def decode_linear(scales: Tensor, codes: Tensor, bits: int) -> Tensor:
    if bits == EXACT_BITS:
        return codes.view(torch.float32).clone()
    return _unpack(codes, bits).float().mul_(_factors(scales))


def encode_logarithmic(values: Tensor, bits: int) -> tuple[Tensor, Tensor, Tensor]:
    """Returns the tops, the steps and the codes."""
    if bits == EXACT_BITS:
        zeros = values.new_zeros(len(values), dtype=torch.int16)
        return zeros, zeros, values.view(torch.uint8)
    heights = values.view(torch.int32) >> 16 & 0x7FFF
    tops = heights.amax(1, keepdim=True)
    bottoms = heights.masked_fill(heights < _OCTAVE, 0x7FFF).amin(1, keepdim=True)
    deepest, zero = (1 << bits) - 2, -(1 << bits - 1)
    steps = ((tops - bottoms + deepest - 1) // deepest).clamp_(1, _MAX_STEP)
    depths = (tops + steps - heights).float().sub_(0.5).mul_(steps.float().reciprocal()).int()
    is_dropped = (depths > deepest) | (tops - depths * steps < _OCTAVE)
    return tops[:, 0].short(), steps[:, 0].short(), _pack(depths.add_(zero + 1).masked_fill_(is_dropped, zero), bits)


def decode_logarithmic(tops: Tensor, steps: Tensor, codes: Tensor, bits: int) -> Tensor:
    if bits == EXACT_BITS:
        return codes.view(torch.float32).clone()
    depths = _unpack(codes, bits).int().add_(largest_code(bits))  # A zero has -1.
    heights = tops.int()[:, None] - depths * steps.int()[:, None]
    return (heights << 16).masked_fill_(depths < 0, 0).view(torch.float32)


def roots_of(second: Tensor, tops: Tensor) -> Tensor:
    """Returns what the first moments are divided by: rough roots, or 1 in a block without second moments."""
    bits = second.view(torch.int32)
    roots = ((bits >> 1) + 0x1FC00000).masked_fill_(bits == 0, 0).view(torch.float32)
    return roots.masked_fill_((tops == 0)[:, None], 1)


def encode_weights(values: Tensor, scales: Tensor, widths: Tensor) -> Tensor:
    """Returns 256 bytes for each block. Its codes take the first 64 times `widths` of them."""
    codes = (values * _factors(scales).reciprocal()).round_()
    words = values.view(torch.int32).clone()
    for width in (2, 1):
        start = words[:, : width * BLOCK // 4]
        start.copy_(torch.where((widths == width)[:, None], _pack(codes, 8 * width).view(torch.int32), start))
    return words.view(torch.uint8)


def decode_weights(codes: Tensor, scales: Tensor, widths: Tensor) -> Tensor:
    """Undoes encode_weights(), whatever follows the codes of a block."""
    widths = widths[:, None]
    narrow = torch.where(widths == 1, codes.view(torch.int8)[:, :BLOCK], codes.view(torch.int16)[:, :BLOCK])
    return torch.where(widths > 2, codes.view(torch.float32), narrow.float().mul_(_factors(scales)))
