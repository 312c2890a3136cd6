# SPDX-License-Identifier: Apache-2.0
"""Keeps the scale of a Trainer's losses when workers come and go.

The Trainer multiplies a loss by the world size, because it expects the model to divide by the tokens of all ranks.
Many classifiers ignore that count, so their losses and gradients would change with the number of present workers.
"""

import functools
from collections.abc import Callable
from typing import Any

import transformers

from .._adapter.world import world
from .._base.wrapping import wrap


@functools.cache
def install() -> None:
    """Wraps the base class, since a subclass that computes its own loss has no such factor."""
    wrap(transformers.Trainer, "compute_loss", _compute_as_planned)


def _multiplies_by_world_size(trainer: Any) -> bool:
    takes_count = trainer.model_accepts_loss_kwargs or trainer.compute_loss_func
    return bool(takes_count and trainer.args.average_tokens_across_devices)


def _compute_as_planned(
    compute: Callable[..., Any],
    trainer: Any,
    model: Any,
    inputs: Any,
    return_outputs: bool = False,
    num_items_in_batch: Any = None,
) -> Any:
    """Scales the count and the loss to the planned world, which cancels out for a model that uses the count."""
    is_prepared = hasattr(trainer, "gossipgrad")
    factor = world.planned_size / world.size if is_prepared else 1
    if factor == 1 or num_items_in_batch is None or not _multiplies_by_world_size(trainer):
        return compute(trainer, model, inputs, return_outputs, num_items_in_batch)
    loss, outputs = compute(trainer, model, inputs, True, num_items_in_batch * factor)
    loss *= factor  # The Trainer scales in place too, which reaches `outputs`.
    return (loss, outputs) if return_outputs else loss
