# SPDX-License-Identifier: Apache-2.0
"""Lets a Trainer take any number of batches in a step, with DDP's gradient, logged loss and token count.

The Trainer finds a step's end by counting what get_batch_samples() returns. So it always gets DDP's number of items,
each a bundle of none, one or several batches.
"""

from __future__ import annotations

import contextlib
import math
from collections import deque
from collections.abc import Iterator
from typing import Any

import torch
from accelerate.utils import send_to_device

from .._adapter.world import Scope, world
from ._callbacks import Flow


class _Bundle(list[Any]):
    """Batches that the Trainer's loop takes for one. A bundle of one batch is passed as that batch."""


def _bundle(batches: list[Any], count: int) -> list[Any]:
    """Returns `count` items, of which the last has the last batch."""
    parts = (batches[index * len(batches) // count : (index + 1) * len(batches) // count] for index in range(count))
    return [part[0] if len(part) == 1 else _Bundle(part) for part in parts]


def _batches_in(item: Any) -> list[Any]:
    return item if isinstance(item, _Bundle) else [item]


@contextlib.contextmanager
def _planned_size() -> Iterator[None]:
    """The Trainer multiplies a loss by the world size, since it expects a division by the tokens of all ranks.

    Many classifiers ignore that count, so their losses would change with the number of present workers.
    """
    world.scales_loss = True
    try:
        yield
    finally:
        world.scales_loss = False


class EpochBatches(int):
    """An endless count of batches, which compares as reached at the last item of every step.

    An older Trainer, such as 5.22, updates only after a whole accumulation or at this count. It would otherwise skip
    the update of an epoch's short last step, whose place in this worker's loop is not known in advance.
    """

    trainer: Any
    __hash__ = int.__hash__

    def __eq__(self, _: object) -> bool:
        return bool(self.trainer.is_before_last_item)


class Accumulation:
    """Comes before the trainer's own class."""

    gossipgrad: Flow
    accelerator: Any
    args: Any
    state: Any
    _recent_counts: deque[Any] | None = None  # For the estimate of `num_items_in_batch`.
    _evaluates = False
    _items_left = 0  # Of the present step.
    _own_tokens = 0  # Of this worker in the present step, if it is not as planned.

    @property
    def _next(self) -> Any:
        return super()

    @property
    def is_before_last_item(self) -> bool:
        return self._items_left == 1

    def get_batch_samples(self, _: object, __: int, device: Any) -> Any:
        flow, misses = self.gossipgrad, world.misses
        feed, batches = flow.feed, flow.take_batches()
        if batches:
            feed.enter_step()  # It moves the schedules, which on_step_begin() may read.
        batches = [send_to_device(batch, device, non_blocking=self.accelerator.non_blocking) for batch in batches]
        batches, count = self._next.get_batch_samples(iter(batches), len(batches), device)
        if not batches:
            return batches, count
        if count is not None and world.misses > misses:
            count = self._estimate(count)
        # With a count, training_step() makes every loss behave as a mean.
        feed.is_summed = flow.is_summed if count is None else bool(flow.is_summed)
        # After a loss, more steps may follow an epoch's short one.
        self._items_left = min(feed.planned_batches, feed.accumulate - flow.bundles % feed.accumulate)
        flow.bundles += self._items_left
        return _bundle(batches, self._items_left), count

    def _estimate(self, count: Any) -> Any:
        """Returns the tokens of all workers in this step, from a `count` in which copies of this worker's stood in."""
        feed = self.gossipgrad.feed
        count = count / (feed.fraction * world.workers)
        if feed.planned_batches < feed.accumulate or feed.ends_epoch:
            return count
        # This worker's last steps stand in for those of the others, whose counts vary alike.
        self._recent_counts = self._recent_counts or deque(maxlen=world.session.worker.replicas)
        self._recent_counts.append(count)
        return sum(self._recent_counts) / len(self._recent_counts)

    def training_step(self, model: Any, inputs: Any, num_items_in_batch: Any = None) -> Any:
        """Returns what the batches add to this worker's estimate of the step's loss."""
        feed, weights = self.gossipgrad.feed, world.session.weights
        self._items_left -= 1
        self.current_gradient_accumulation_steps = feed.divisor = feed.planned_batches
        total = torch.zeros((), device=self.args.device)
        for batch in _batches_in(inputs):
            if feed.index < feed.count:
                feed.begin_batch()
            defers = not self._items_left and feed.index < feed.count  # The Trainer defers only the earlier items.
            with self._without_sync(model) if defers else contextlib.nullcontext(), _planned_size():
                loss = self._next.training_step(model, batch, self._scaled(num_items_in_batch))
            world.note_backward()
            total = total + loss * weights.batch_factor
        if not self._items_left:
            world.end_batch()
        elif not feed.is_even:  # Also after a bundle without a batch.
            world.is_unpaired = True
        return total

    @contextlib.contextmanager
    def _without_sync(self, model: Any) -> Iterator[None]:
        state = self.accelerator.gradient_state
        is_loaded_in_shards = getattr(self, "is_distributed_loading_by_transformers", False)
        if state.plugin_kwargs.get("sync_each_batch"):
            context: Any = contextlib.nullcontext()
        elif is_loaded_in_shards and hasattr(model, "set_requires_gradient_sync"):
            context = self._next._defer_fsdp_gradient_reduction()
        else:
            context = self.accelerator.no_sync(model)
        state._set_sync_gradients(False)
        with context:
            yield
        state._set_sync_gradients(True)

    def _scaled(self, count: Any) -> Any:
        """Returns the count of tokens by which the present batch's loss cancels the weight that the job gives it.

        The job weights the loss as a mean. That is right for the terms that ignore the count, as a classifier's loss or
        an auxiliary one does. A term that is divided by the count has its weight already.
        """
        weights = world.session.weights
        factor = weights.batch_factor
        if self.args.average_tokens_across_devices:
            factor *= self.gossipgrad.feed.fraction * world.planned_size / world.session.worker.group.size
        return count if count is None or math.isclose(factor, 1) else count * factor

    def prediction_step(self, *args: Any, **kwargs: Any) -> Any:
        """Divides each batch's loss by its own tokens, so that `eval_loss` does not depend on the present workers."""
        self._evaluates = True
        try:
            return self._next.prediction_step(*args, **kwargs)
        finally:
            self._evaluates = False

    def _get_num_items_in_batch(self, *args: Any, **kwargs: Any) -> Any:
        if not (self._evaluates and self.args.average_tokens_across_devices):
            return self._next._get_num_items_in_batch(*args, **kwargs)
        self.args.average_tokens_across_devices = False
        try:
            count = self._next._get_num_items_in_batch(*args, **kwargs)
        finally:
            self.args.average_tokens_across_devices = True
        return None if count is None else count * world.size  # The Trainer multiplies the loss by that size.

    def compute_loss(self, *args: Any, **kwargs: Any) -> Any:
        """Gives an evaluation the losses of the planned world, too."""
        if world.scales_loss:
            return self._next.compute_loss(*args, **kwargs)
        count, factor = kwargs.get("num_items_in_batch"), world.planned_size / world.size
        if count is not None and factor != 1 and self.args.average_tokens_across_devices:
            kwargs["num_items_in_batch"] = count * factor
        with _planned_size():
            return self._next.compute_loss(*args, **kwargs)

    def floating_point_ops(self, inputs: Any) -> Any:
        return sum(map(self._next.floating_point_ops, _batches_in(inputs)))

    def _track_num_input_tokens(self, inputs: Any) -> None:
        """The Trainer gathers after each batch. Where the workers' batches differ, this gathers once in a step."""
        feed, state = self.gossipgrad.feed, self.state
        if feed.is_even or self.args.include_num_input_tokens_seen == "no":
            for batch in _batches_in(inputs):
                self._next._track_num_input_tokens(batch)
            return
        before = state.num_input_tokens_seen
        with world.within(Scope.WORKER):
            for batch in _batches_in(inputs):
                self._next._track_num_input_tokens(batch)
        self._own_tokens += state.num_input_tokens_seen - before
        state.num_input_tokens_seen = before
        if not self._items_left:
            own = [self._own_tokens, feed.fraction]
            state.num_input_tokens_seen += round(world.ratio("tokens", torch.tensor(own, dtype=torch.float64)).item())
            self._own_tokens = 0
