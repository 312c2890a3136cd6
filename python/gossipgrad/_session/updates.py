# SPDX-License-Identifier: Apache-2.0
"""What happens at the script's optimizer.step(): averaging its gradients, dropping it, or correcting its size."""

from __future__ import annotations

import weakref
from typing import Any

import torch

from .._base.errors import UsageError, Warn
from .._exchange.gradients import Gradients
from .._optim.adam_correction import SecondMoment
from .._optim.later import innermost
from .._optim.momentum import Mixed, Momentum
from .._optim.rare_rows import RareRows
from .._optim.sample_weights import SampleWeights, SharedUpdate
from .._optim.smoothing import Smoothing
from .._protocol.messages import Message, share_of
from .._replica.model import Model
from .mixing import Mixing
from .step_noise import StepNoise


class Updates:
    """Attributes:
    gradients: if the algorithm exchanges those.
    mixing: if the job gossips weights, or takes sign-mean.
    weights: of the samples and of the step.
    accumulates: a step may have more batches than the script has asked for.
    in_spare: the present batch belongs to no step.
    drops: its update would part equal replicas.
    """

    def __init__(self) -> None:
        self.gradients: Gradients | None = None
        self.mixing: Mixing | None = None
        self.noise = StepNoise(())
        self.rare_rows = RareRows()
        self.weights = SampleWeights()
        self.accumulates = self.in_spare = self.drops = self._is_early = self._is_over = False
        # Their optimizers hold them. Each has what fresh partners mix of its optimizer.
        self._corrections = weakref.WeakKeyDictionary[Any, Mixed]()
        self._shared_updates = weakref.WeakKeyDictionary[SharedUpdate, Mixed]()

    def open(self, model: Model, momentum: Momentum, mixes_weights: bool, warn: Warn) -> None:
        self._unwatched, self._corrects = list(model.optimizers), mixes_weights and model.overrides.adam_correction
        self._warn, self._momentum, self._model = warn, momentum, model
        self._mixes_weights, self.weights.precedes_mean = mixes_weights, self.gradients is not None
        if mixes_weights or self.gradients:
            self.weights.open()
        self.noise = StepNoise(model.weights.values())
        for optimizer in model.optimizers:
            self.correct(optimizer)
        if self.gradients or self.accumulates:
            self.watch()

    def correct(self, optimizer: torch.optim.Optimizer) -> None:
        """Also without the correction, since a checkpoint of an earlier release may hold scaled moments."""
        inners = innermost(optimizer)
        if self.mixing and optimizer not in inners:  # ZeRO's step() ends with a broadcast of the weights.
            self.mixing.watch(optimizer)
        for inner in inners:
            self.noise.add_optimizer(inner)
            shared = SharedUpdate(inner, self.weights) if self._mixes_weights else None
            if self.mixing:
                self._momentum.adopt(inner)
                self.mixing.watch(inner)
                self.rare_rows.watch(inner)
            mixed = self._momentum.mixed_for(inner)
            smoothing = Smoothing(inner, self._warn, self._momentum.averages if mixed is Mixed.AVERAGE else None)
            self._corrections.update({smoothing: mixed, SecondMoment(inner): mixed})
            if shared:
                self._shared_updates[shared] = mixed

    def watch(self) -> None:
        compiler: Any = torch.compiler
        while self._unwatched:
            self._unwatched.pop().register_step_pre_hook(compiler.disable(self._before_optimizer))

    def begin_step(self, keys: Message) -> None:
        unmixed = keys.get("unmixed_workers", 1)
        is_fresh = keys.get("fresh", False)
        matched = keys.get("matched_workers", unmixed)
        # Where only the rate has the share, a larger one has less noise to correct for.
        share = share_of(keys, keys.get("batch_size", 1), keys.get("view_samples"))
        for shared, mixed in self._shared_updates.items():
            shared.has_mixed_moments = is_fresh and mixed is not Mixed.NOTHING
        for correction, mixed in self._corrections.items() if self._corrects else ():
            if isinstance(correction, SecondMoment):
                correction.is_mixed = is_fresh and mixed is Mixed.BOTH
                workers = unmixed if mixed is Mixed.NOTHING else matched
                correction.workers = workers if correction.is_mixed or workers == 1 else max(1, workers / share)
            elif is_fresh:
                correction.begin_step(matched if mixed is Mixed.AVERAGE else unmixed, mixed)
            else:
                correction.begin_step(unmixed, None)
        self._momentum.begin_step()
        if self.gradients:
            self.gradients.begin_step(keys.get("bucket", 0), alone=keys["size"] == 1)

    def set_batch(self, is_last: bool | None) -> None:
        """Whether the script's present batch is the last of its step; None between steps."""
        self._is_early = is_last is False
        if is_last is None:
            self.weights.end_step()
        else:
            self.weights.begin_batch(is_last)
        if self.gradients:
            self.gradients.armed = bool(is_last)
            self.noise.forget()

    def end(self) -> None:
        """From here on, the optimizers are the script's alone."""
        self._is_over = True
        self.set_batch(None)
        if self.gradients:
            self.gradients.close()
        if self.mixing:
            self.mixing.close()
        for correction in self._corrections:
            correction.workers = 1
            getattr(correction, "averages", {}).clear()

    def _before_optimizer(self, optimizer: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
        has_closure = any(map(callable, [*args[1:], kwargs.get("closure")]))
        if self.drops and not has_closure:
            optimizer.zero_grad()
        elif self._is_early and self.accumulates and not self._is_over:
            raise UsageError(
                "optimizer.step() came before the last batch of a step. With global_batch=, or fewer processes than "
                "script.processes, a step may be several batches: "
                "divide the loss by loader.batches_in_step, and step only `if loader.is_last_of_step`"
            )
        elif self.gradients and not self._is_over:
            if not has_closure and not self.gradients.is_exchanged:
                self.weights.weigh_given(self._model.weights.values())
            self.gradients.before_optimizer(has_closure)
