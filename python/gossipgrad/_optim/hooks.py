# SPDX-License-Identifier: Apache-2.0
"""Makes hooks of optimizer.step() that also run beside a compiled update, but stay out of a CUDA graph."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch


def eager(hook: Callable[..., Any]) -> Callable[..., Any]:
    """Returns the hook in a form that torch.compile calls instead of tracing it."""

    def call(*arguments: Any) -> Any:
        cuda: Any = torch.cuda
        is_captured = cuda.is_initialized() and cuda.is_current_stream_capturing()
        return None if is_captured else hook(*arguments)

    compiler: Any = torch.compiler
    disabled: Callable[..., Any] = compiler.disable(call)
    return disabled


def register_first_post_hook(optimizer: Any, hook: Callable[..., Any]) -> None:
    """Registers a hook that runs after each update, before those of the script."""
    handle = optimizer.register_step_post_hook(eager(hook))
    handle.hooks_dict_ref().move_to_end(handle.id, last=False)
