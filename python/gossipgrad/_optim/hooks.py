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


def after_gradients(
    args: tuple[Any, ...],
    kwargs: dict[str, Any],
    action: Callable[[], None],
    before_closure: Callable[[], None] = lambda: None,
) -> tuple[tuple[Any, ...], dict[str, Any]] | None:
    """Runs `action` once the gradients of a step exist: at once, or after each call of the step's closure.

    Call it from a pre-hook of optimizer.step() with that hook's arguments, and return its result.
    """
    closure = next(iter(args[1:]), kwargs.get("closure"))
    if not callable(closure):
        action()
        return None

    def compute_and_act() -> Any:
        before_closure()
        loss = closure()
        action()
        return loss

    if args[1:]:
        return (args[0], compute_and_act, *args[2:]), kwargs
    return args, {**kwargs, "closure": compute_and_act}
