# SPDX-License-Identifier: Apache-2.0
"""A model whose replicas average their gradients by an all-reduce of each bucket."""

from __future__ import annotations

import abc
from collections.abc import Hashable

import torch
from torch import Tensor, nn

from ..._coded.mean import CodedMean
from ..._coded.tiles import Matrix
from ..setting import say
from ..transport.compressor import Bucket, Compressor
from ..transport.layout import Layout, find_replicas
from ..transport.ledger import Part
from ..transport.network import Network
from ..transport.ranks import Ranks
from ..transport.reducer import Reducer
from .model import Model, Needs, Observers


class ReplicatedModel(Model):
    def __init__(self, module: nn.Module, ranks: Ranks, observers: Observers) -> None:
        super().__init__(module, ranks, observers)
        self._shard_group: list[int] | None = None  # The ranks of this replica, if it is sharded.
        self._reducer: Reducer | None = None
        self._exact: set[int] = set()  # The indices of the parameters that travel without noise.
        self._buckets: dict[int, tuple[object, Bucket[CodedMean]]] = {}  # Each with what it was made for.

    def _find_layout(self, is_forced: bool) -> Layout:
        return Layout.of_replicas(find_replicas(self.ranks, self._shard_group, is_forced))

    @property
    def kind(self) -> Hashable:
        return Reducer, self._shard_group is not None

    def new_compressor(self, network: Network) -> Reducer:
        return Reducer(network, self._shard_group is not None)

    def attach(self, compressor: Compressor, needs: Needs) -> None:
        assert isinstance(compressor, Reducer)
        if new := set(needs.exact) - self._exact:
            late = ", after up to 32 steps with noise" if self.is_attached else ""
            say(f"sending {len(new)} of the gradients exactly{late}: they have a hook, or nothing clears them")
            self._exact |= new
            self._buckets = {}
        self._reducer = compressor

    @property
    def is_attached(self) -> bool:
        return self._reducer is not None

    def detach(self) -> None:
        self._buckets = {}

    def release(self) -> None:
        super().release()
        self._buckets = {}

    def _active_reducer(self) -> Reducer | None:
        if self._reducer and self._codes_with(self._reducer):
            return self._reducer
        self._buckets = {}
        return None

    def _ring_bytes(self, size: int) -> int:
        """Returns what the ledger counts for an all-reduce of so many of this rank's bytes."""
        return 2 * size * self.ranks.size // self.peers.size

    def _bucket(self, reducer: Reducer, index: int, parameters: list[Tensor], values: Tensor) -> Bucket[CodedMean]:
        """Returns the state for a bucket that is about to be coded."""
        made_for = reducer.bits, [id(each) for each in parameters]
        if index not in self._buckets or self._buckets[index][0] != made_for:
            matrices = self._matrices(parameters)
            if sum(each.rows * each.columns for each in matrices) != len(values):
                raise RuntimeError(
                    f"gossipgrad: a bucket of torch {torch.__version__} has an unknown layout; set GOSSIPGRAD_DDP=off"
                )
            self._buckets[index] = made_for, reducer.new_bucket(parameters, matrices)
        _, bucket = self._buckets[index]
        self.has_coded = True
        self._ledger.note_replaced(self._ring_bytes(values.nbytes))
        self._ledger.note_exact(Part.EXACT_GRADIENTS, self._ring_bytes(bucket.exact_bytes))
        return bucket

    @abc.abstractmethod
    def _matrices(self, parameters: list[Tensor]) -> list[Matrix]:
        """Returns the layout of a bucket with these parameters."""
