# SPDX-License-Identifier: Apache-2.0
"""Gives the first workers of a job the tensors of rank 0, as the constructor of DistributedDataParallel does."""

from __future__ import annotations

import functools
from collections.abc import Callable, Mapping
from itertools import chain
from typing import Any

import torch

from .._base import files
from .._base.dtensor import assign, gathered, is_sharded
from .._base.fingerprint import fingerprint, is_plain
from .model import plain

_BATCH_VALUES = 1 << 21  # that travel together


def tensors_of(module: torch.nn.Module) -> dict[str, torch.Tensor]:
    named = chain(module.named_parameters(), module.named_buffers())
    return {plain(name): tensor for name, tensor in named if is_plain(tensor)}


def broadcast(tensors: Mapping[str, torch.Tensor], rank: int, gather: Callable[[Any], list[Any] | None]) -> set[str]:
    """Returns the names of the tensors that differed. Only those travel, so a pretrained model does not.

    A tensor that rank 0 lacks, or has in another shape, stays as it is: the script may still replace it.
    """
    own = {name: (list(tensor.shape), fingerprint(gathered(tensor))) for name, tensor in tensors.items()}
    listed = gather(own if rank == 0 else None)
    if listed is None:
        return set()
    first = listed[0]
    wanted = [name for name in own if name in first and own[name] != first[name] and own[name][0] == first[name][0]]
    differing = set(chain(*(gather(wanted) or [])))

    @functools.lru_cache(maxsize=1)
    def whole(name: str) -> tuple[torch.Tensor, list[torch.Tensor]]:
        tensor = gathered(tensors[name])
        return tensor, list(files.pieces(tensor, _BATCH_VALUES))

    def send(batch: list[tuple[str, int]]) -> bool:
        values = gather([whole(name)[1][index] for name, index in batch] if rank == 0 else None)
        for (name, index), value in zip(batch, values[0] if values and rank else ()):
            if name in own and own[name][0] == first[name][0]:
                tensor, pieces = whole(name)
                pieces[index].copy_(value)
                if is_sharded(tensors[name]) and index + 1 == len(pieces):
                    assign(tensors[name], tensor)
        return values is not None

    batches: list[list[tuple[str, int]]] = []
    room = 0  # values, in the last batch
    for name in sorted(differing):
        for index, piece in enumerate(files.pieces(torch.empty(first[name][0], device="meta"), _BATCH_VALUES)):
            if piece.numel() > room:
                batches, room = [*batches, []], _BATCH_VALUES
            batches[-1].append((name, index))
            room -= piece.numel()
    all(map(send, batches))  # up to the first that fails
    return differing
