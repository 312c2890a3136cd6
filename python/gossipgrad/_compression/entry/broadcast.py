# SPDX-License-Identifier: Apache-2.0
"""Spares DDP's constructor the broadcast of weights that are already equal."""

from __future__ import annotations

import torch
import torch.distributed as dist
from torch import Tensor

from ..models.fsdp.changes import digest
from ..transport.ranks import Ranks, absent, is_known

_MIN_COMPARED_BYTES = 1 << 16


def differing(group: dist.ProcessGroup, tensors: list[Tensor]) -> list[Tensor]:
    """Returns the tensors that may lack the same bits on some rank. Every rank must call this, with the same shapes."""
    large = [each for each in tensors if type(each) is Tensor and not each.is_sparse]
    large = [each for each in large if each.nbytes >= _MIN_COMPARED_BYTES and each.device == tensors[0].device]
    if not (large and is_known(group) and 1 < group.size() == dist.get_world_size()) or absent():
        return tensors
    digests = Ranks(group, large[0].device).rows(torch.stack([digest(each) for each in large]))
    equal = {id(each) for each, is_equal in zip(large, (digests == digests[0]).all(0).tolist()) if is_equal}
    return [each for each in tensors if id(each) not in equal]
