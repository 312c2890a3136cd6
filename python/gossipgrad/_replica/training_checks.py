# SPDX-License-Identifier: Apache-2.0
"""Finds, while the job runs, what it cannot put right. The checks read a small sample of the weights."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import torch

from .._base import made
from .._base.dtensor import local
from .._base.errors import Warn
from .._protocol.messages import Hello
from .model import Model

FIRST_STEPS = 4  # whose updates the workers compare
_SAMPLED_TENSORS, _SAMPLED_VALUES = 4, 256
_STEPS_BETWEEN_PROBES = 16
_UNDONE_PROBES = 3  # without one between them that found the mixing kept
_APART_RATIO = 0.01  # of a tensor's norm; unlike GPUs round differently
_UNDONE_RATIO = 0.2  # of the distances to the weights before and after the mixing


class Sample:
    """Some values of the largest of dense tensors."""

    def __init__(self, tensors: Iterable[torch.Tensor]) -> None:
        self._tensors = [local(t) for t in sorted(tensors, key=lambda t: -t.numel())[:_SAMPLED_TENSORS]]

    def read(self) -> torch.Tensor:
        parts = []
        for tensor in self._tensors:
            count = min(tensor.numel(), _SAMPLED_VALUES)
            values = tensor.detach().as_strided((count,), (tensor.numel() // (count or 1),))
            parts.append(values.to(self._tensors[0].device, torch.float32))
        return torch.cat(parts)


class Checks:
    def __init__(self, model: Model, hello: Hello, warn: Warn) -> None:
        weights = model.weights.values()
        self._model, self._weights, self._warn = model, Sample(weights), warn
        self._gradients = hello["sync"] == "gradients"  # they travel instead of the weights
        self._replicated = [Sample([weight]) for weight in weights if hello.get("identical_replicas")]
        self._updates: list[float] = []  # a number for each of the first steps
        self._scalers: list[Any] = []
        self._own: torch.Tensor | None = None  # the sample before and after a mixing
        self._mixed: torch.Tensor | None = None
        self._steps = self._probe_at = self._undone = 0
        self.has_skipped = False  # the last step, so the script may not have set its learning rates
        self._wrapped = self.has_united = False  # each explains identical updates

    def end_step(self, gradient: float | None) -> None:
        """Call between a step's update and its mix. `gradient` stands for this worker's own, if it sent any."""
        self._steps += 1
        if self._steps == 1:
            self._look_around()
        if self._steps <= FIRST_STEPS:
            self._updates.append(float(gradient or 0 if self._gradients else self._weights.read().cpu().double().sum()))
            self._compare_processes()
        if self._gradients:
            if gradient is None and self._mixed is not None and not self._mixed.equal(self._weights.read()):
                self._replicated = []  # this explains why they differ
                self._warn(
                    "the weights changed in a step that exchanged no gradients, so the replicas train apart. The "
                    "cause may be a captured CUDA graph, or an update without optimizer.step(). Take an algorithm "
                    "that exchanges weights, such as gossip-grad"
                )
        elif self._steps >= self._probe_at:
            self._probe(self._weights.read())

    def note_mix(self) -> None:
        """Call when the worker has mixed the weights."""
        if self._gradients or self._own is not None:
            self._mixed = self._weights.read()

    def _probe(self, now: torch.Tensor) -> None:
        own, mixed, self._own, self._mixed = self._own, self._mixed, now, None
        if own is None or mixed is None or own.equal(mixed):
            return
        moved = own != mixed
        from_own, from_mixed = (now - own)[moved].norm(), (now - mixed)[moved].norm()
        self._own, self._probe_at = None, self._steps + _STEPS_BETWEEN_PROBES
        # Between the two, the mixing was too small to tell. Where it is overwritten, every second one is.
        if from_mixed < from_own:
            self._undone = 0
        elif from_own < _UNDONE_RATIO * from_mixed:
            self._undone += 1
        if self._undone == _UNDONE_PROBES:
            self._warn(
                "each step overwrites what was mixed into the weights, so the workers do not learn from each other. "
                "Something has its own copy of them, such as master weights. Keep that copy in optimizer.state, or "
                "set exchange.algorithm to allreduce"
            )

    def _compare_processes(self) -> None:
        model = self._model
        if not (model.wrappers or model.is_sharded) and len(set(model.group.gather(repr(self._updates)))) > 1:
            self._warn(
                "a worker has several processes, but neither DistributedDataParallel nor fully_shard() keeps their "
                "models equal, so only what process 0 learns is exchanged"
            )

    def _look_around(self) -> None:
        if self._gradients:  # a scaler cannot be reached from the model
            self._scalers = made.alive(torch.amp.GradScaler)
        self._wrapped = bool(self._model.wrappers) and torch.distributed.get_world_size() > self._model.group.size
        if self._wrapped:
            self._warn(
                "the model is also inside a DistributedDataParallel, so every step waits for an all-reduce, and "
                "one lost worker stops all. Remove the wrapper; with Accelerate, do not pass the model to prepare()"
            )

    def facts(self) -> dict[str, Any]:
        """For the other workers to compare."""
        scales = sorted(scaler.get_scale() for scaler in self._scalers) if self._gradients else []
        weights = [each.read() for each in self._replicated]
        return {"updates": self._updates, "scales": scales, "weights": weights, "has_skipped": self.has_skipped}

    def compare_updates(self, first: dict[str, Any]) -> None:
        if not (self._wrapped or self.has_united) and len(set(self._updates)) > 1 and self._updates == first["updates"]:
            self._warn(
                "several workers compute identical updates, so they read the same batches and add nothing. Use "
                "job.loader(), or seed your own sampler with job.seed"
            )

    def compare_weights(self, first: dict[str, Any]) -> None:
        for name, own, theirs in zip(self._model.weights, self._replicated, first["weights"]):
            if (own.read().cpu() - theirs).norm() > _APART_RATIO * theirs.norm():
                self._replicated = []
                self._warn(
                    f"{name} differs between the workers, and allreduce never makes it equal again. Change weights "
                    "alike on all workers; if random numbers decide, pass reseed=False to gossipgrad.join()"
                )
                return

    def compare_scales(self, first: dict[str, Any]) -> None:
        if self.facts()["scales"] != first["scales"]:
            self._warn(
                "the workers' GradScalers have drifted apart, so gradients of different scales are averaged. Train in "
                "bfloat16 without a scaler, or take allreduce or an algorithm that exchanges weights"
            )
