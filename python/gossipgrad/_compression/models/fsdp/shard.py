# SPDX-License-Identifier: Apache-2.0
"""This rank's part of one of FSDP's parameters, in the form in which it is gathered."""

from __future__ import annotations

import copy
from typing import TYPE_CHECKING

import torch
from torch import Tensor

from ...._coded.tiles import Matrix, matrix_of

if TYPE_CHECKING:
    from .torch_types import FSDPParam


def shard_matrix(record: FSDPParam) -> Matrix:
    return matrix_of(torch.empty(record.padded_sharded_param_size, device="meta"))


def _packs_itself(record: FSDPParam) -> bool:
    return hasattr(record._sharded_local_tensor, "fsdp_pre_all_gather")


def can_be_copied(record: FSDPParam) -> bool:
    """A weight that is quantized for each pass, as in float8 training, has no lasting form."""
    return not (_packs_itself(record) and record.sharded_param.requires_grad)


def is_plain(record: FSDPParam) -> bool:
    """Returns whether FSDP gathers this rank's values as they are. Others are quantized, or padded in their columns."""
    data = record._sharded_param_data
    return type(data) is Tensor and not _packs_itself(record) and len(data) == record.padded_sharded_param_size.numel()


class Shard:
    """A shard that is *packed* on any rank counts as opaque bytes on all, which travel exactly when they change."""

    def __init__(self, record: FSDPParam, is_packed: bool) -> None:
        self.record = record
        self.is_packed = is_packed
        self.value_count = len(self.values())
        self.matrix = Matrix(1, self.value_count) if is_packed else shard_matrix(record)
        self.is_trained = False  # An update has changed it.
        self.awaits_update = False  # It has a new gradient, and no optimizer of torch holds it.

    def values(self) -> Tensor:
        """Returns them as a vector."""
        if not self.is_packed:
            return self.record._sharded_param_data
        record = copy.copy(self.record)  # FSDP's own may be in another state, and must not change.
        record.sharded_state = type(record.sharded_state).SHARDED
        with torch.no_grad():
            return torch.cat([each.as_subclass(Tensor).view(torch.uint8) for each in record.all_gather_inputs])

    @property
    def stored_dtype(self) -> torch.dtype:
        return torch.uint8 if self.is_packed else self.record._sharded_param_data.dtype

    @property
    def gathered_dtype(self) -> torch.dtype:
        return torch.uint8 if self.is_packed else self.record.param_dtype or self.stored_dtype

    @property
    def is_frozen_rows(self) -> bool:
        """Says whether the ranks' shards, joined as they are gathered, are exactly the whole parameter."""
        is_rows = [place.is_shard(0) for place in self.record._sharding_spec.placements] == [True]
        is_frozen = not (self.is_trained or self.record.sharded_param.requires_grad)
        is_unchanged = not (self.is_packed or self.record.offload_to_cpu) and self.stored_dtype == self.gathered_dtype
        return is_rows and is_frozen and is_unchanged

    @property
    def gathered_bytes(self) -> int:
        return self.value_count * self.gathered_dtype.itemsize
