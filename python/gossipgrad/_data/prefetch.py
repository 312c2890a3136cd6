# SPDX-License-Identifier: Apache-2.0
"""Finds out how many batches a wrapper of the loader holds back, so that steps follow the updates and not the reads."""

from __future__ import annotations

import inspect
import itertools
import sys
import threading
from collections.abc import Callable
from types import FrameType
from typing import Any

import torch

from .._base.errors import UsageError
from .._replica.model import Model

_uncompiled: Any = torch.compiler.disable
_MAX_DEPTH = 8  # a script that takes more batches without training skips them


def is_progress_bar(frame: FrameType) -> bool:
    return frame.f_globals.get("__name__", "").partition(".")[0] in ("tqdm", "rich")


def _is_wrapper(frame: FrameType | None) -> bool:
    if frame is None or is_progress_bar(frame) or frame.f_globals.get("__package__") in ("gossipgrad", __package__):
        return frame is not None and _is_wrapper(frame.f_back)
    owner = type(frame.f_locals.get("self"))
    return bool(frame.f_code.co_flags & inspect.CO_GENERATOR) or hasattr(owner, "__next__") or hasattr(owner, "next")


class Lookahead:
    """Attributes:
    depth: the batches that the wrapper has taken beyond the one in training.
    """

    def __init__(self, model: Model, depth: int | None, after_update: Callable[[], None]) -> None:
        """Call when the script takes the job's first batch. Without a `depth`, its first reads tell."""
        self.depth, self._optimizer, self._after_update = depth or 0, model.optimizers[-1], after_update
        self._learns, self._thread = depth is None and _is_wrapper(sys._getframe()), threading.current_thread()
        self._hooks: list[Any] = []
        self._between_loops: Any = None  # a hook
        if self._learns:
            weights: list[Any] = [weight for weight in model.weights.values() if weight.requires_grad]
            self._hooks = [weight.register_post_accumulate_grad_hook(self._on_training) for weight in weights]
            self._hooks.append(self._optimizer.register_step_pre_hook(_uncompiled(self._on_training)))
        elif self.depth:
            self._optimizer.register_step_post_hook(_uncompiled(lambda *_: self._after_update()))
        if self._thread is not threading.main_thread():
            self._optimizer.register_step_pre_hook(_uncompiled(self._require_thread))

    def note_read(self) -> None:
        """Call before each later batch."""
        if self._learns and not self.depth:
            self._optimizer.register_step_post_hook(_uncompiled(lambda *_: self._after_update()))
        self.depth += self._learns
        if self._learns and self.depth > _MAX_DEPTH:
            self.depth, self._learns = 0, False
        while self._hooks and not self._learns:
            self._hooks.pop().remove()

    def end_loop(self, on_training: Callable[[], None]) -> None:
        """Watches for a wrapper that holds too many batches to be followed. One update may end an accumulation."""
        updates = itertools.count()
        hook = _uncompiled(lambda *_: on_training() if next(updates) else None)
        self._between_loops = self._optimizer.register_step_pre_hook(hook)

    def begin_loop(self) -> None:
        if self._between_loops:
            self._between_loops.remove()

    def _on_training(self, *_: object) -> None:
        self._learns = False

    def _require_thread(self, *_: object) -> None:
        if threading.current_thread() is not self._thread:
            raise UsageError(
                "another thread reads job.loader(), so the weights would be mixed in the middle of a step. Remove "
                "that prefetcher, and pass num_workers= and pin_memory= instead"
            )
