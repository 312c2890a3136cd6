# SPDX-License-Identifier: Apache-2.0
"""The codec in plain torch on the CPU, against which the kernels are checked. It implements `kernels.Kernels`."""

from __future__ import annotations

import functools
import math

import torch
from torch import Tensor

from .tiles import BLOCK, Table, Tile

GRID_STEPS = {1: 1.596, 2: 0.996, 4: 0.335, 8: 0.031}  # The best even grids for a standard normal distribution.
KEPT_SHARES = {1: 0.6, 2: 0.9, 4: 0.9, 8: 0.9}  # Of a message's error, for the next message.
_SCALE_BIAS = 272


def _mix(x: int) -> int:
    x &= 0xFFFFFFFF
    x = (x ^ x >> 16) * 0x85EBCA6B & 0xFFFFFFFF
    x = (x ^ x >> 13) * 0xC2B2AE35 & 0xFFFFFFFF
    return x ^ x >> 16


def _signs(seed: int, tile: Tile) -> Tensor:
    key = _mix(_mix(seed) + tile.offset)
    return torch.tensor([1 - 2 * (_mix(key + index) & 1) for index in range(BLOCK)], device="cpu")


@functools.cache
def _hadamard_matrix() -> Tensor:
    two = torch.tensor([[1, 1], [1, -1]], dtype=torch.float64, device="cpu")
    return functools.reduce(torch.kron, [two] * 8)


def _hadamard(blocks: Tensor) -> Tensor:
    """Computes in float64, which neither autocast nor the program's matmul precision affects."""
    return (blocks.double() @ _hadamard_matrix()).float()


def _scale_codes(values: Tensor, dim: int) -> Tensor:
    bits = values.square().mean(dim).sqrt().view(torch.int32)
    return (((bits + (1 << 20)) >> 21) - _SCALE_BIAS).clamp(0, 255).to(torch.uint8)


def _scales(codes: Tensor) -> Tensor:
    return ((codes.int() + _SCALE_BIAS) << 21).view(torch.float32) * (codes > 0)


def _inverse_scales(codes: Tensor) -> Tensor:
    return _scales(codes).reciprocal().nan_to_num(posinf=0)


def _shifts(bits: int) -> Tensor:
    return torch.arange(0, 8, bits, device="cpu")[:, None]


def _fields(tile: Tile, bits: int, message: Tensor) -> tuple[Tensor, Tensor, Tensor, Tensor, Tensor]:
    """Returns views of the unit, of the scales of blocks, rows and columns, and of the packed codes."""
    sizes = [4, 2 * tile.blocks, tile.rows, tile.columns]
    unit, blocks, rows, columns = torch.split(message[: sum(sizes)], sizes)
    codes = message[tile.header_bytes : tile.byte_count(bits)].view(tile.blocks, -1)
    return unit.view(torch.float32), blocks.view(torch.bfloat16), rows, columns, codes


def _with_feedback(values: Tensor, errors: Tensor, bits: int) -> Tensor:
    own = values.square().sum(1)
    missed = errors.square().sum(1)
    if not missed.sum() <= own.sum() * 4 / bits**2:
        return values
    gains = torch.where(missed > 0, (2 * (own / missed).sqrt()).clamp(max=1), 0)
    return values + errors * gains[:, None]


def _round_blocks(rotated: Tensor, bits: int) -> tuple[Tensor, Tensor]:
    """Returns the codes of each block, and the scale that makes them unbiased."""
    squares = rotated.square().sum(1, keepdim=True)
    is_sent = squares >= 2.0**-80
    steps = rotated / ((squares / BLOCK).sqrt() * GRID_STEPS[bits])
    codes = torch.where(is_sent, (steps + 2 ** (bits - 1)).floor().clamp(0, 2**bits - 1), 0)
    scales = squares / (rotated * (2 * codes - (2**bits - 1))).sum(1, keepdim=True) / BLOCK
    return codes.long(), torch.where(is_sent, scales, 0)[:, 0]


def _encode_tile(tile: Tile, bits: int, seed: int, values: Tensor, feedback: Tensor, message: Tensor) -> float:
    unit, block_scales, rows, columns, packed = _fields(tile, bits, message)
    if not values.isfinite().all():
        unit.fill_(math.nan)
        return 0
    unit.fill_(2.0 ** (math.frexp(values.abs().max().clamp(2.0**-64, 2.0**120))[1] - 1))
    values = values / unit
    wanted = _with_feedback(values, feedback.float() / unit, bits)
    rows.copy_(_scale_codes(wanted, 1))
    balanced = wanted * _inverse_scales(rows)[:, None]
    columns.copy_(_scale_codes(balanced, 0) * values.square().any(0))
    flat = (balanced * _inverse_scales(columns)).flatten()
    blocks = torch.nn.functional.pad(flat, (0, -len(flat) % BLOCK)).view(-1, BLOCK)
    codes, scales = _round_blocks(_hadamard(blocks * _signs(seed, tile)), bits)
    block_scales.copy_(scales)
    packed.copy_((codes.view(tile.blocks, 8 // bits, -1) << _shifts(bits)).sum(1))
    sent = _decode_tile(tile, bits, seed, message) / unit
    feedback.copy_((wanted - sent) * (KEPT_SHARES[bits] * unit))
    return float(torch.dist(sent, values) * unit)


def _decode_tile(tile: Tile, bits: int, seed: int, message: Tensor) -> Tensor:
    if tile.is_exact:
        return message[: tile.byte_count(bits)].view(torch.float32)
    unit, block_scales, rows, columns, packed = _fields(tile, bits, message)
    codes = (packed[:, None] >> _shifts(bits) & 2**bits - 1).flatten(1)
    blocks = _hadamard(2 * codes - (2**bits - 1)) * _signs(seed, tile) * block_scales.float()[:, None]
    balanced = blocks.flatten()[: tile.rows * tile.columns].view(tile.rows, tile.columns)
    values = balanced * _scales(columns) * (_scales(rows) * unit)[:, None]
    return torch.where(values.abs() < 2.0**-100, 0, values)


def store(values: Tensor, floats: Tensor) -> None:
    """Copies the floats into the values. Noise does not turn a finite float16 into an infinity."""
    if values.dtype == torch.float16:
        floats = torch.where(floats.isfinite(), floats.clamp(-65504, 65504), floats)
    values.copy_(floats)


def encode(table: Table, seed: int, values: Tensor, feedback: Tensor | None, noise: Tensor | None) -> Tensor:
    messages = table.new_messages()
    feedback = table.new_feedback() if feedback is None else feedback
    noise = table.new_noise() if noise is None else noise
    for index, tile in enumerate(table.tiles):
        *_, part, message_offset, feedback_offset = table.entries[index].tolist()
        message = messages[part].narrow(0, message_offset, tile.byte_count(table.bits))
        own = tile.view(values).float()
        if tile.is_exact:
            message.view(torch.float32).copy_(own[0])
        else:
            errors = feedback.narrow(0, feedback_offset, own.numel()).view(own.shape)
            noise[index] = _encode_tile(tile, table.bits, seed, own, errors, message)
    return messages


def decode(table: Table, seed: int, messages: Tensor, weight: float, values: Tensor) -> None:
    for tile, (*_, part, message_offset, _) in zip(table.tiles, table.entries.tolist()):
        total = torch.zeros_like(tile.view(values), dtype=torch.float32)
        for sender, message in enumerate(messages[part]):
            total += _decode_tile(tile, table.bits, seed + sender, message[message_offset:])
        store(tile.view(values), total * weight)
