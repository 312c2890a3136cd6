# SPDX-License-Identifier: Apache-2.0
"""Lets the program's parameters hold either the anchor, which all ranks share, or this replica's own weights.

Both are kept beside the parameters, in float32. Writes go through `.data`, so autograd's version counters stay.
"""

from __future__ import annotations

import torch
from torch import Tensor

from .._base.dtensor import shard
from .._base.fingerprint import fingerprint


def values_of(parameters: list[Tensor]) -> list[Tensor]:
    with torch.no_grad():
        return [shard(parameter).data for parameter in parameters]


def checksum(tensors: list[Tensor]) -> int:
    """From 1 to 2 ** 23, which a float32 holds."""
    return 1 + hash(tuple(map(fingerprint, tensors))) % (1 << 23)


def _differing(shown: list[Tensor], kept: list[Tensor]) -> list[int]:
    pairs = ((values, other.to(values.dtype)) for values, other in zip(shown, kept))
    if shown[0].is_cpu:
        differ = [not values.equal(other) for values, other in pairs]
    else:  # one wait for the device
        differ = torch.stack([(values != other).any() for values, other in pairs]).tolist()
    return [index for index, differs in enumerate(differ) if differs]


class Weights:
    """Attributes:
    are_own: the parameters hold this replica's weights.
    """

    def __init__(self, parameters: list[Tensor], own: list[Tensor], anchors: list[Tensor]) -> None:
        """All three hold the same values."""
        self._parameters, self._own, self._anchors = parameters, own, anchors
        self.are_own = False
        # The program may take their root or logarithm, and its clamp only ever sees the anchor.
        self._positive = {index for index, anchor in enumerate(anchors) if anchor.min() > 0}

    def keep_own(self) -> None:
        """Call before the exchange reads them."""
        for values, own in zip(values_of(self._parameters), self._own):
            if values.dtype == own.dtype:
                own.copy_(values)
            else:  # with what was rounded away
                own.sub_(own.to(values.dtype)).add_(values)

    def are_overwritten(self) -> bool:
        """Since show_own() or keep_own()."""
        return bool(_differing(values_of(self._parameters), self._own))

    def show_anchor(self) -> None:
        self._show(self._anchors)
        self.are_own = False

    def show_own(self, edits_are_usual: bool) -> int:
        """Takes over what the program has done to the anchor. Returns the checksum of that, or 0 for nothing."""
        shown = values_of(self._parameters)
        edited = _differing(shown, self._anchors)
        for index in edited:
            self._take_edit(index, shown[index], edits_are_usual)
        for index in self._positive:
            own, anchor = self._own[index], self._anchors[index]
            torch.where(anchor > 0, own.maximum(anchor / 2), own, out=own)
        self._show(self._own)
        self.are_own = True
        return checksum([self._anchors[index] for index in edited]) if edited else 0

    def _take_edit(self, index: int, values: Tensor, is_usual: bool) -> None:
        own, anchor = self._own[index], self._anchors[index]
        lead, is_edited = own - anchor, values != anchor.to(values.dtype)
        # A decay or a normalisation in each step must not cost the progress that the signs have missed.
        replaces = is_edited & ((values - anchor).abs() > lead.abs()) | (not is_usual)
        torch.where(is_edited, values.float(), anchor, out=anchor)
        torch.add(anchor, lead.masked_fill_(replaces | (values == 0), 0), out=own)
        if not is_usual and anchor.min() > 0:
            self._positive.add(index)

    def _show(self, tensors: list[Tensor]) -> None:
        torch._foreach_copy_(values_of(self._parameters), tensors)
        torch.clear_autocast_cache()
