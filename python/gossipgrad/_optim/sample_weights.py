# SPDX-License-Identifier: Apache-2.0
"""Makes every sample count as under DDP, however a step is divided. core/README.md#shares has the reasons.

Each backward pass is scaled so that a step's gradient has the size that it has on a planned worker, which is what the
script's clipping expects. The step then counts by this worker's share of the samples.
"""

from __future__ import annotations

import functools
import math
import statistics
import threading
from collections.abc import Iterable, Sequence
from typing import Any

import torch
from torch import Tensor

from .._base.dtensor import shard
from .hooks import after_gradients, eager, register_first_post_hook
from .loss_scaling import LossScaling, Scaling, Sizes

# While its steps are DDP's, a process needs no scaling. It looks at these steps' losses, to be ready for a change.
_FIRST_LOOKS, _STEPS_PER_LOOK = 32, 16

_thread = threading.local()  # Its `weights` are those of the step that it trains, if any.


@functools.cache
def _watch_backward() -> None:
    """torch has no hook at the start of a backward pass."""
    compiler: Any = torch.compiler
    first_gradients = compiler.disable(_first_gradients)
    original = torch.autograd.backward

    @functools.wraps(original)
    def backward(tensors: Any, grad_tensors: Any = None, *args: Any, **kwargs: Any) -> None:
        # A pass that is given its gradients continues another, which has been scaled.
        original(tensors, first_gradients(tensors) if grad_tensors is None else grad_tensors, *args, **kwargs)

    torch.autograd.backward = compiler.disable(backward, recursive=False)


def _first_gradients(tensors: Any) -> list[Tensor] | None:
    weights = getattr(_thread, "weights", None)
    return weights.gradients_for([tensors] if isinstance(tensors, Tensor) else tensors) if weights else None


class SampleWeights:
    """Attributes:
    share: this worker's samples of the present step, over the workers' mean.
    divides, is_summed: as in Scaling, if the script or its adapter has said so. Otherwise the losses tell.
    divisor: what a framework has divided the script's loss by, whatever the batches are.
    scaling: what the losses tell.
    may_divide: the script has asked for the number of batches in a step.
    precedes_mean: the workers average their gradients, so the share goes into the backward pass.
    """

    def __init__(self) -> None:
        self.share, self.divisor = 1.0, 1
        self.divides: bool | None = None
        self.is_summed: bool | None = None
        self.may_divide = self.precedes_mean = self._has_scaled = self._has_looked = False
        self.scaling = LossScaling()
        self._sizes: Sequence[int] = ()
        self._planned: tuple[float, int] | None = None
        self._index, self._steps = -1, 0

    def open(self) -> None:
        """From here on, the backward passes of a step are scaled."""
        _watch_backward()

    def begin_step(self, sizes: Sequence[int], planned: tuple[float, int] | None, share: float) -> None:
        """Call before the step's first batch.

        Args:
            sizes: The samples of each of this process's batches.
            planned: The samples that a process would have under DDP, and the batch size. None if it has just those.
            share: As the attribute.
        """
        self._sizes, self._planned, self.share = sizes, planned, share
        self._index, self._has_scaled = -1, False

    def begin_batch(self, is_last: bool) -> None:
        self._index = len(self._sizes) - 1 if is_last else min(self._index + 1, len(self._sizes) - 1)
        _thread.weights, self._has_looked = self, False

    def rewind(self) -> None:
        """The present step's batches come again."""
        self._index = -1

    def end_step(self) -> None:
        _thread.weights = None
        self._steps += 1
        self.begin_step((), None, 1.0)

    @property
    def splits_batch(self) -> bool:
        """Whether the present step has several batches here, and would have one under DDP."""
        return len(self._sizes) > 1 and self._planned is not None and self._planned[0] <= self._planned[1]

    @property
    def batch_factor(self) -> float:
        """What the present batch's backward pass is multiplied by, without the share."""
        return 1.0 if self._index < 0 else self._factor_of(self._sizes[self._index])

    @property
    def given_factor(self) -> float:
        """The same for the step's gradient if the script has set it without a backward pass, and else 1."""
        return 1.0 if self._has_scaled or self._index < 0 else self._factor_of(statistics.fmean(self._sizes))

    def _factor_of(self, batch: float) -> float:
        if self._planned is None:
            return 1.0
        found = self.scaling.best(self.may_divide if self.divides is None else self.divides)
        if self.is_summed is not None:
            found = Scaling(self.is_summed, found.divides)
        if self.divides is not None:
            found = found._replace(divides=self.divides)
        samples, batch_size = self._planned
        batches, own = math.ceil(samples / batch_size), self._sizes_with(batch)
        return batches * found.weight(Sizes(samples / batches, batches, samples)) * batch / own.step / found.weight(own)

    def _sizes_with(self, batch: float) -> Sizes:
        return Sizes(batch, len(self._sizes), sum(self._sizes))

    def gradients_for(self, losses: Any) -> list[Tensor] | None:
        """Returns what a backward pass from these begins with; None for ones."""
        is_plain = isinstance(losses, (list, tuple)) and all(
            isinstance(loss, Tensor) and loss.numel() == 1 and loss.grad_fn is not None for loss in losses
        )
        if self._index < 0 or not (is_plain and losses):
            return None
        # A batch in the middle of a step has the size of the first or the last.
        is_telling = not self._has_looked and self._index in (0, len(self._sizes) - 1)
        is_due = self._planned is not None or self._steps < _FIRST_LOOKS or self._steps % _STEPS_PER_LOOK == 0
        if is_telling and is_due and None in (self.is_summed, self.divides) and type(losses[0]) is Tensor:
            self.scaling.note(losses[0], self._sizes_with(self._sizes[self._index]), self.divisor)
        self._has_looked = self._has_scaled = True
        factor = self.batch_factor * (self.share if self.precedes_mean else 1)
        return None if math.isclose(factor, 1) else [torch.full_like(loss, factor) for loss in losses]

    def weigh_given(self, weights: Iterable[Tensor]) -> None:
        """Before a mean, scales the gradients that the script has set itself."""
        if not self._has_scaled:
            _multiply_gradients(weights, self.given_factor * self.share)
            self._has_scaled = True


class SharedUpdate:
    """Hooks into an optimizer whose weights are exchanged, so that its updates count by the worker's share.

    Attributes:
    has_mixed_moments: the share then multiplies the gradient. Otherwise an adaptive optimizer would divide it out
        again, so it multiplies the learning rate.
    """

    def __init__(self, optimizer: torch.optim.Optimizer, weights: SampleWeights) -> None:
        """Call before the corrections hook into the optimizer, since they read the gradients and the rates."""
        self.has_mixed_moments = False
        self._weights = weights
        self._rates: list[tuple[dict[str, Any], Any]] = []  # groups, with the script's own values
        # A line search finds its own length. A wrapper may not have initialised its base.
        if not isinstance(optimizer, torch.optim.LBFGS) and hasattr(optimizer, "_optimizer_step_post_hooks"):
            optimizer.register_step_pre_hook(eager(self._before_step))
            optimizer.register_state_dict_pre_hook(self._restore)  # A signal may have interrupted the step.
            register_first_post_hook(optimizer, self._restore)

    def _before_step(self, optimizer: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        self._restore()  # The last step may have raised.
        if self._weights.share == 1 and self._weights.given_factor == 1:
            return None
        # A closure may read the rates, and may run several times.
        return after_gradients(args, kwargs, lambda: self._weigh(optimizer), before_closure=self._restore)

    def _weigh(self, optimizer: Any) -> None:
        for group in optimizer.param_groups:
            _multiply_gradients(group["params"], self._weights.given_factor)
            if self.has_mixed_moments or group.get("lr") is None:
                _multiply_gradients(group["params"], self._weights.share)
            else:
                self._rates.append((group, group["lr"]))
                group["lr"] = group["lr"] * self._weights.share

    def _restore(self, *_: object) -> None:
        while self._rates:
            group, rate = self._rates.pop()
            group["lr"] = rate


@torch.no_grad()
def _multiply_gradients(weights: Iterable[Tensor], factor: float) -> None:
    if factor != 1 and (gradients := [shard(weight.grad) for weight in weights if weight.grad is not None]):
        torch._foreach_mul_(gradients, factor)
