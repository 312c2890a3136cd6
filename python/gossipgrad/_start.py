# SPDX-License-Identifier: Apache-2.0
"""Gives the first workers of a job the tensors of rank 0, as the constructor of DistributedDataParallel does."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from itertools import chain
from typing import Any

import torch

from ._fingerprint import fingerprint, is_plain
from ._model import plain


def tensors_of(module: torch.nn.Module) -> dict[str, torch.Tensor]:
    named = chain(module.named_parameters(), module.named_buffers())
    return {plain(name): tensor for name, tensor in named if is_plain(tensor)}


def broadcast(tensors: Mapping[str, torch.Tensor], rank: int, gather: Callable[[Any], list[Any] | None]) -> set[str]:
    """Returns the names of the tensors that differed. Only those travel, so a pretrained model does not.

    A tensor that rank 0 lacks, or has in another shape, stays as it is: the script may still replace it.
    """
    own = {name: (list(tensor.shape), fingerprint(tensor)) for name, tensor in tensors.items()}
    listed = gather(own if rank == 0 else None)
    if listed is None:
        return set()
    first = listed[0]
    wanted = [name for name in own if name in first and own[name] != first[name] and own[name][0] == first[name][0]]
    differing = set(chain(*(gather(wanted) or [])))
    if differing:
        values = gather({name: tensors[name] for name in sorted(differing)} if rank == 0 else None)
        for name in wanted if values else ():
            tensors[name].detach().copy_((values or [])[0][name])
    return differing
