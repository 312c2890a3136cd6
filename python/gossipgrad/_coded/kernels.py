# SPDX-License-Identifier: Apache-2.0
"""Chooses the codec's kernels for a device, and checks them against the reference."""

from __future__ import annotations

import importlib
import math
from typing import Protocol, cast

import torch
from torch import Tensor

from . import reference
from .tiles import Matrix, Table, longest_message, split

_SAMPLE = (Matrix(40, 300), Matrix(7, 1), Matrix(270, 5), Matrix(32, 32))
_SEED = 2**32 - 1
_SENDERS = 2


class Kernels(Protocol):
    """A module that implements kernels/codec/README.md. All tensors are contiguous, on the table's device."""

    def encode(self, table: Table, seed: int, values: Tensor, feedback: Tensor | None, noise: Tensor | None) -> Tensor:
        """Returns the bytes of each part. It updates the feedback, and sets the norm of each tile's error."""

    def decode(self, table: Table, seed: int, messages: Tensor, weight: float, values: Tensor) -> None:
        """Sets the tiles to `weight` times their sum over the senders.

        The messages have the shape (parts, senders, bytes). Sender i has encoded with `seed + i`.
        """


def kernels_for(device: torch.device) -> Kernels:
    return cast(Kernels, importlib.import_module(".gpu" if device.type == "cuda" else ".cpu", __package__))


def _sample(generator: torch.Generator) -> Tensor:
    """Returns rows of very different sizes, among them one of zeros, and an infinity in the last matrix."""
    matrices = []
    for rows, columns, _ in _SAMPLE:
        normal = torch.randn(rows, columns, generator=generator, dtype=torch.float32, device="cpu")
        matrices.append((normal * (torch.arange(rows, device="cpu")[:, None] % 9) ** 2).flatten())
    matrices[-1][-1] = math.inf
    return torch.cat(matrices)


def _is_near(found: Tensor, expected: Tensor, tolerance: float) -> bool:
    found = found.cpu().double()
    expected = expected.double()
    error = torch.linalg.vector_norm((found - expected)[expected.isfinite()])
    size = torch.linalg.vector_norm(expected[expected.isfinite()])
    return found.isnan().equal(expected.isnan()) and bool(error <= tolerance * size)


def check(kernels: Kernels, device: torch.device, dtype: torch.dtype, bits: int) -> None:
    """Raises ArithmeticError if the kernels disagree with the reference, or whatever keeps them from running.

    Decoding must be exact. An encoder may round a few values to the neighbouring level.
    """
    parts = split(_SAMPLE, 2, bits)
    host, table = (Table(parts, bits, longest_message(parts, bits), each) for each in (torch.device("cpu"), device))
    generator = torch.Generator().manual_seed(0)
    expected_feedback = host.new_feedback()
    expected_noise = host.new_noise()
    sent = []
    expected_sent = []
    for seed in range(_SEED, _SEED + _SENDERS):
        values = _sample(generator).to(dtype)
        feedback = expected_feedback.to(device, copy=True)
        noise = table.new_noise()
        sent.append(kernels.encode(table, seed, values.to(device), feedback, noise))
        expected_sent.append(reference.encode(host, seed, values, expected_feedback, expected_noise))
        if not _is_near(feedback, expected_feedback, 0.2) or not _is_near(noise, expected_noise, 0.05):
            raise ArithmeticError("the encoder's error is not the reference's")
    messages = torch.stack(sent, 1)
    if (messages.cpu() != torch.stack(expected_sent, 1)).double().mean() > 0.02:
        raise ArithmeticError("the encoder's message is not the reference's")
    decoded = torch.zeros_like(values, device=device)
    kernels.decode(table, _SEED, messages, 1 / 3, decoded)
    reference.decode(host, _SEED, messages.cpu(), 1 / 3, values)
    if not _is_near(decoded, values, 0):
        raise ArithmeticError("the decoder's values are not the reference's")
