# SPDX-License-Identifier: Apache-2.0
"""Lets FSDP continue while a layer's gradients travel: the other machines' terms are added to `.grad` afterwards."""

from __future__ import annotations

import collections
import functools
import sys
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

import torch
from torch import Tensor

from ...._base.dtensor import shard
from ...._base.wrapping import Original, wrap
from ...torch_private import is_in_backward

if TYPE_CHECKING:
    from .torch_types import FSDPParam

WINDOW_BYTES = 1 << 28  # The oldest term is awaited while the pending ones hold more.


class _Division:
    """Knows by what FSDP will divide the result of its present collective. `divisor` is None if torch does not tell."""

    def __init__(self) -> None:
        self.divisor: float | None = None
        module = sys.modules.get("torch.distributed.fsdp._fully_shard._fsdp_collectives")
        if hasattr(module, "_get_gradient_divide_factors"):
            wrap(module, "_get_gradient_divide_factors", self._note)

    def _note(self, original: Original, *args: Any, **kwargs: Any) -> Any:
        factors = original(*args, **kwargs)
        self.divisor = factors[1] or 1
        return factors


_division = functools.cache(_Division)


class _Term(NamedTuple):
    records: Sequence[FSDPParam]
    result: Callable[[], Tensor]
    factor: float
    size: int


def is_read_early(parameters: Sequence[Tensor]) -> bool:
    """Returns whether a hook reads their gradients inside the backward pass."""
    return any(each._post_accumulate_grad_hooks for each in parameters)


class LateTerms:
    """Serves one model. Every rank must make the same calls, with the same `is_allowed`."""

    def __init__(self) -> None:
        self.is_allowed = False
        self.is_finalizing = False  # FSDP reduces outside a backward pass, and will tell when it is done.
        self._division = _division()
        self._terms = collections.deque[_Term]()
        self._stream: torch.cuda.Stream | None = None  # FSDP writes the gradients on it.

    @property
    def is_pending(self) -> bool:
        return bool(self._terms)

    def add(
        self, records: Sequence[FSDPParam], output: Tensor, result: Callable[[], Tensor], factor: float, size: int
    ) -> None:
        """Adds `factor` times the result to the output of FSDP's collective, or later to what FSDP makes of that."""
        self._stream = torch.cuda.current_stream(output.device) if output.is_cuda else None
        while sum(term.size for term in self._terms) > WINDOW_BYTES:
            self._apply(self._terms.popleft())
        needs_it = is_read_early([each.sharded_param for each in records]) or records[0].offload_to_cpu
        if self.is_allowed and self._division.divisor and (is_in_backward() or self.is_finalizing) and not needs_it:
            self._terms.append(_Term(records, result, factor / self._division.divisor, size))
        else:
            output.add_(result(), alpha=factor)

    def complete(self) -> None:
        """Makes the gradients whole for the current stream."""
        if self._terms and self._stream is not None:
            torch.cuda.current_stream(self._stream.device).wait_stream(self._stream)
        while self._terms:
            self._apply(self._terms.popleft())

    def discard(self) -> None:
        """Drops the terms of a backward pass that has failed."""
        while self._terms:
            self._terms.popleft().result()

    @staticmethod
    @torch.no_grad()
    def _apply(term: _Term) -> None:
        total = term.result()
        as_type = functools.cache(total.to)  # Only lists of one type take torch's fused path.
        gradients = []
        pieces = []
        offset = 0
        for record in term.records:
            padded = record.padded_sharded_param_size
            if record.sharded_param.grad is not None:
                gradient = shard(record.sharded_param.grad)
                values = as_type(gradient.dtype)
                strides = [padded[dim + 1 :].numel() for dim in range(len(padded))]
                gradients.append(gradient)
                pieces.append(values.as_strided(gradient.shape, strides, values.storage_offset() + offset))
            offset += padded.numel()
        if gradients:
            torch._foreach_add_(gradients, pieces, alpha=term.factor)
