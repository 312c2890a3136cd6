# SPDX-License-Identifier: Apache-2.0
"""Gossip with fresh partners, for replicas that are the rows of one matrix. It rounds by the package's own codes.

Blocks ignore the borders of tensors, and a tensor's typical update is measured on all its values.
"""

from collections.abc import Sequence

import torch
from torch import Tensor, nn

from gossipgrad._exchange import fresh_blocks as code
from gossipgrad._exchange.chunks import BLOCK
from gossipgrad._exchange.fresh_codec import FIRST_UPDATE, UPDATES_IN_STEP

_ROWS = 2  # that are rounded at a time, so that they stay in the cache


def _blocks(rows: Tensor) -> Tensor:
    return nn.functional.pad(rows, (0, -rows.shape[1] % BLOCK)).view(-1, BLOCK)


def _rows(blocks: Tensor, like: Tensor) -> Tensor:
    return blocks.view(len(like), -1)[:, : like.shape[1]]


def _linear(blocks: Tensor, bits: int) -> Tensor:
    return code.decode_linear(*code.encode_linear(blocks, code.largest_of(blocks), bits), bits)


class FreshPartners:
    """Call before_update() and after_update() around each step of the optimizer.

    Attributes:
        bits: that a replica has sent for each parameter, without scales.
    """

    def __init__(self, weights: Tensor, sizes: Sequence[int], is_rounded: bool, lost: float) -> None:
        """`lost` is the share of the exchanges that fail."""
        self._weights, self._sizes, self._is_rounded, self._lost = weights, list(sizes), is_rounded, lost
        self._max_steps = weights.new_full((len(weights), len(sizes)), UPDATES_IN_STEP * FIRST_UPDATE)
        self._tensor_of_block = torch.arange(len(sizes)).repeat_interleave(torch.tensor(sizes))[::BLOCK]
        self._before = weights.clone()
        self._sent: list[tuple[Tensor, Tensor]] = []  # the weights, and whose message each replica gets
        self.bits = 0.0

    def before_update(
        self, moments: dict[str, Tensor], sources: Sequence[Tensor], moment_sources: Sequence[Tensor]
    ) -> None:
        """`moments` has "first" and "second" as far as they exist. Sources are as simulation.sources() yields them."""
        self._before.copy_(self._weights)
        weights, relayed = self._weights, moments
        for source, moment_source in zip(map(self._arrived, sources), map(self._arrived, moment_sources), strict=False):
            sent = self._round_weights(weights)
            self._sent.append((sent, source))
            weights = sent.lerp(sent[source], 0.5)
            relayed = self._round_moments(relayed)
            for name, own in relayed.items():
                change = own[moment_source].sub_(own).mul_(0.5)
                own.add_(change)
                moments[name].add_(change)

    def after_update(self) -> None:
        changes = torch.split(self._weights - self._before, self._sizes, 1)
        steps = UPDATES_IN_STEP * torch.stack([change.square().mean(1).sqrt() for change in changes], 1)
        self._max_steps = torch.where(steps > 0, steps, self._max_steps)
        for sent, source in self._sent:
            for own, weights in zip(torch.split(sent, _ROWS), torch.split(self._weights, _ROWS), strict=True):
                own.add_(_rows(_linear(_blocks(weights - own), 4 if self._is_rounded else 32), own))
            self._weights.add_(sent[source].sub_(sent), alpha=0.5)
            self.bits += 4 if self._is_rounded else 32
        self._sent.clear()

    def _arrived(self, source: Tensor) -> Tensor:
        """A replica whose exchange fails mixes with itself."""
        return torch.where(torch.rand(len(source)) < self._lost, torch.arange(len(source)), source)

    def _round_weights(self, weights: Tensor) -> Tensor:
        rounded = weights.clone()
        for rows, steps in zip(torch.split(rounded, _ROWS), torch.split(self._max_steps, _ROWS), strict=True):
            blocks, max_steps = _blocks(rows), steps[:, self._tensor_of_block].flatten()
            largest = code.largest_of(blocks)
            widths = torch.full_like(largest, 32)
            for bits in (16, 8) if self._is_rounded else ():
                widths.masked_fill_(largest <= max_steps * code.largest_code(bits), bits)
            for bits in (16, 8):
                if (fits := widths == bits).any():
                    blocks[fits] = _linear(blocks[fits], bits)
            rows.copy_(_rows(blocks, rows))
            self.bits += float(widths.mean()) * len(rows) / len(weights)
        return rounded

    def _round_moments(self, moments: dict[str, Tensor]) -> dict[str, Tensor]:
        rounded = {name: moment.clone() for name, moment in moments.items()}
        self.bits += (8 if self._is_rounded else 32 * len(moments)) if moments else 0
        if not (self._is_rounded and moments):
            return rounded
        if "second" not in moments:
            return {"first": _rows(_linear(_blocks(moments["first"]), 8), moments["first"])}
        firsts, seconds = torch.split(rounded["first"], _ROWS), torch.split(rounded["second"], _ROWS)
        for first, second in zip(firsts, seconds, strict=True):
            tops, steps, codes = code.encode_logarithmic(_blocks(second), 4)
            blocks = code.decode_logarithmic(tops, steps, codes, 4)
            roots = code.roots_of(blocks, tops)
            first.copy_(_rows(_linear(_blocks(first).div_(roots).nan_to_num_(0, 0, 0), 4).mul_(roots), first))
            second.copy_(_rows(blocks, second))
        return rounded
