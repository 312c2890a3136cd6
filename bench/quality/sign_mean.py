# SPDX-License-Identifier: Apache-2.0
"""sign-mean for replicas that are the rows of one tensor, in lock step. The package has its arithmetic."""

from itertools import accumulate

import torch
from torch import Tensor

from gossipgrad._exchange import sign_rule as rule
from gossipgrad._exchange.sign_rule import BLOCK

DECAY, PULL, OLD_SIGNS_EVERY = 0.9, 0.35, 8  # as in worker/exchange/signs/rule.h
MAX_LAG, LAG_ANSWERS, LAG_REACH = 0.2, 128, 0.75  # as in rule.cc


def rounded(values: Tensor) -> Tensor:
    return values.bfloat16().float()


def lay_out(sizes: list[int]) -> tuple[Tensor, list[int]]:
    """The place of each value in the blocks, and the values in each exact block, as SignLayout has them."""
    order = sorted(range(len(sizes)), key=sizes.__getitem__)
    places, exact, blocks = {}, [], 0
    for index, values in zip(order, accumulate(sizes[index] for index in order), strict=True):
        places[index] = blocks * BLOCK + torch.arange(sizes[index])
        blocks -= -sizes[index] // BLOCK
        if values <= max(4096, sum(sizes) // 100) and sizes[index] <= 1 << 16:
            exact += [len(part) for part in torch.split(places[index], BLOCK)]
    return torch.cat([places[index] for index in range(len(sizes))]), exact


class SignMean:
    """Attributes:
    bits: that a worker has sent for each parameter, on both hops and without headers.
    """

    def __init__(self, weights: Tensor, sizes: list[int], fragments: int) -> None:
        self.weights, self.bits, self._fragments = weights, 0.0, fragments
        self._places, self._exact = lay_out(sizes)
        self._count = int(self._places.max()) // BLOCK + 1
        costs = torch.tensor([16 * count for count in self._exact] + [BLOCK + 16] * (self._count - len(self._exact)))
        ends = torch.searchsorted(costs.cumsum(0) * fragments, costs.sum() * torch.arange(1, fragments + 1)) + 1
        self._ranges = [slice(*pair) for pair in zip([0, *ends.tolist()], ends.tolist(), strict=False)]
        blocks = self._blocks()
        self._anchor = blocks[0].clone()
        self._drift, self._sent = torch.zeros_like(blocks), torch.zeros_like(blocks)
        self._old = torch.zeros_like(blocks, dtype=torch.int8)
        self._remainder, self._answer = torch.zeros_like(self._anchor), torch.zeros_like(self._anchor)
        self._gain, self._level = torch.ones_like(blocks[..., :1]), torch.zeros_like(blocks[..., :1])
        self._lagging = torch.zeros_like(self._anchor[:, :1])
        self._open, self._votes, self._cleared = slice(0), torch.tensor(False), torch.tensor(False)

    def _blocks(self) -> Tensor:
        flat = self.weights.new_zeros(len(self.weights), self._count * BLOCK)
        return flat.index_copy_(1, self._places, self.weights).view(len(flat), -1, BLOCK)

    def _encode(
        self, values: Tensor, sizes: rule.Magnitudes, wide: Tensor, gain: Tensor, at: slice, least: Tensor | None
    ) -> tuple[Tensor, Tensor]:
        """What the receiver decodes, and which blocks are wide."""
        boost = rule.SEND_BOOST if values.dim() == 3 else rule.ANSWER_BOOST  # only messages have a row for each replica
        signs, scale = rule.quantize(values, sizes, wide, boost, min_scale=least)
        message, exact = signs * rounded(scale * gain), self._exact[at]
        message[..., : len(exact), :] = rounded((values * gain)[..., : len(exact), :])
        is_wide = signs.abs().amin(-1, keepdim=True) == 0
        planes = ((1.0 + is_wide) * (scale != 0))[..., len(exact) :, 0]
        size, bits = len(self.weights), 16 * sum(exact) + float((16 + BLOCK * planes).sum(-1).mean())
        self.bits += bits / self.weights.shape[1] * (size - 1) / size
        return message, is_wide

    def exchange(self, step: int | None) -> None:
        """After the update of `step`. With None, it only applies the last answer."""
        weights = self._blocks()
        is_zero = weights == 0
        for each in (self._anchor, self._sent):
            each[..., self._open, :].masked_fill_(self._cleared, 0)
        is_pruned = is_zero.logical_and(self._anchor)
        is_pruned[:, self._open] &= ~self._votes
        move = self._drift.mul_(DECAY).masked_fill(is_zero, 0) * (step is not None)
        change = self._answer[self._open] - self._sent[:, self._open]
        self._anchor[self._open] += self._answer[self._open]
        move[:, self._open] += change * (1 + PULL / self._fragments * rule.haste(self._gain[:, self._open]))
        weights += move.masked_fill_(is_pruned, 0)
        self._drift[:, self._open] += PULL / self._fragments * change
        self._drift = rounded(self._drift)
        self.weights.copy_(weights.flatten(1).index_select(1, self._places))
        if step is None:
            return
        at = self._open = self._ranges[step % self._fragments]
        lead, last_signs = weights[:, at] - self._anchor[at], self._sent[:, at].sign()
        sizes = rule.magnitudes(lead.masked_fill_(is_pruned[:, at], 0))
        rule.guard(lead, sizes, last_signs, self._old[:, at], self._gain[:, at])
        if step // self._fragments % OLD_SIGNS_EVERY == 0:
            self._old[:, at] = last_signs < 0
        wide = rule.has_jumped(sizes.typical, self._level[:, at]) | is_zero[:, at].any(-1, keepdim=True)
        self._sent[:, at], wide = self._encode(lead, sizes, wide, self._gain[:, at], at, None)
        self._votes = is_pruned[:, at]
        self._answer_all(at, 2 * wide.sum(0) >= len(wide))

    def _answer_all(self, at: slice, wide: Tensor) -> None:
        """The work of the owners."""
        self._cleared = 2 * self._votes.sum(0) >= len(self.weights)
        mean, remainder = (x.masked_fill_(self._cleared, 0) for x in (self._sent[:, at].mean(0), self._remainder[at]))
        lags = ((remainder - MAX_LAG * mean) * mean).sum(-1, keepdim=True) > 0
        lagging = self._lagging[at].sub_(1).masked_fill_(lags, LAG_ANSWERS) > 0
        min_scale = LAG_REACH * lagging * remainder.add_(mean).abs().amax(-1, keepdim=True)
        sizes = rule.magnitudes(remainder)
        self._answer[at], _ = self._encode(remainder, sizes, wide | lagging, torch.ones(1), at, min_scale)
        remainder -= self._answer[at]
