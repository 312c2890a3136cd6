# SPDX-License-Identifier: Apache-2.0
"""`sync: gradients`: replaces the gradients by their means at the end of a step's last backward pass.

The scratch floats are one flag per weight, "has a gradient", and one for "not finite". They are averaged too.
"""

from __future__ import annotations

import functools
import math
import mmap
from collections.abc import Callable
from typing import Any

import torch

from .._base.errors import UsageError
from .._protocol.messages import Message
from .._replica.replica import Replica, views
from .._replica.training_checks import Sample
from .buckets import Buckets, Send
from .codec import fits_bus

_INSTEAD = "or take an algorithm that exchanges weights, such as gossip-grad"
_EMBEDDINGS = (torch.nn.Embedding, torch.nn.EmbeddingBag)
_GAP = 64  # zeros before each kind of flag: int8 would round a flag to 0 in a block with larger values


def scratch_floats(weights: int) -> int:
    return _GAP + weights + _GAP + 1


def _after_backward(callback: Callable[[], None]) -> None:
    autograd: Any = torch.autograd
    # Older versions of torch have only the name that DDP uses.
    (getattr(autograd.graph, "queue_callback", None) or autograd.Variable._execution_engine.queue_callback)(callback)


def refuse_sparse(module: torch.nn.Module) -> None:
    for name, layer in module.named_modules():
        if isinstance(layer, _EMBEDDINGS) and layer.sparse and layer.weight.requires_grad:
            raise _sparse(name or "the model")


def has_hook(weight: Any) -> bool:
    """Returns whether the script has a hook on the gradient. It may be a mask, whose zeros must get no noise."""
    hooks = (weight._post_accumulate_grad_hooks or {}).values()
    return bool(weight._backward_hooks) or not all(isinstance(hook, _OwnHook) for hook in hooks)


class _OwnHook(functools.partial[None]):
    """Marks this module's hooks, which stay on the weights if an earlier training has not ended."""


def _sparse(name: str) -> UsageError:
    return UsageError(f"{name} has sparse gradients, which cannot be averaged: set sparse=False, {_INSTEAD}")


class Gradients:
    def __init__(self, replica: Replica, memory: mmap.mmap, opened: Message, send: Send) -> None:
        self._weights, self._staging, self._send = replica.model.weights, replica.staging, send
        self._shared = views(memory, self._weights, opened["gradients"])
        count = scratch_floats(len(self._weights))
        self._flags = torch.frombuffer(memory, dtype=torch.float32, count=count, offset=opened["scratch"])
        first = opened["gradients"][0]
        region = torch.frombuffer(memory, dtype=torch.float32, count=(opened["scratch"] - first) // 4, offset=first)
        self._new_buckets = functools.partial(Buckets, replica, region, send=send)
        self._pinned_buckets: Buckets | None = None
        self._fits_bus = fits_bus(self._weights.values())
        self._buckets: Buckets | None = None  # if this step has them
        self._model, self._mirrored, self._stays = replica.model, bool(replica.mirrored), False
        self.armed = False  # the script works on the last batch of a step
        self.early_passes = 0  # backward passes that still come before the step's last, if no loader tells them apart
        self._queued = self._exchanged = self._abandoned = self._in_closure = False
        self._sample = Sample(self._shared.values())
        self.own: float | None = None  # the sum of a sample of this step's own gradients; None if it had none
        self._hooks = []
        weight: Any  # torch has no types for this method
        for name, weight in self._weights.items():
            self._hooks.append(weight.register_post_accumulate_grad_hook(_OwnHook(self._on_gradient, name)))

    @property
    def is_exchanged(self) -> bool:
        """Whether the present step's gradients have left."""
        return self._exchanged

    def close(self) -> None:
        """Lets go of the model and the pinned memory. Python's collector cannot free a cycle through the hooks."""
        for hook in self._hooks:
            hook.remove()
        if self._pinned_buckets:
            self._pinned_buckets.close()

    def _buckets_of(self, size: int) -> Buckets:
        """Returns the buckets of that size. All sizes use the same memory, which CUDA pins only once."""
        if self._pinned_buckets:
            if self._pinned_buckets.size == size:
                return self._pinned_buckets
            self._pinned_buckets.close()
        self._pinned_buckets = self._new_buckets(size)
        return self._pinned_buckets

    def begin_step(self, bucket_size: int, alone: bool) -> None:
        self._stays = alone and self._mirrored
        self._buckets = self._buckets_of(bucket_size) if bucket_size and self._fits_bus else None
        if self._buckets:
            self._buckets.begin_step()
        self.own, self.early_passes = None, 0
        self._queued = self._exchanged = self._abandoned = self._in_closure = False

    def before_optimizer(self, has_closure: bool) -> None:
        if not self.armed:
            raise UsageError(
                "optimizer.step() came before the last batch of a step, or outside the loop, so the gradients are "
                "not averaged. Call it only `if loader.is_last_of_step`, or inside accelerator.accumulate()"
            )
        self._in_closure = has_closure
        if not self._exchanged and not has_closure:  # the script has set .grad itself
            self._exchange()
        if self._abandoned:
            self._drop()

    def require_backward(self) -> None:
        """Ends a step of replicas that must stay equal: all of them may skip it, but not some."""
        if self._exchanged:
            return
        self._exchanged = True
        if self._buckets:
            self._buckets.finish(zeros=True)
        self._write({}, overflow=False)
        if self._update() and any(self._read_flags()):
            raise UsageError(
                "this worker skipped backward() in a step in which others did not, so the replicas would differ "
                f"from now on. Multiply the loss by 0 instead, {_INSTEAD}"
            )

    def _on_gradient(self, name: str, weight: torch.Tensor) -> None:
        if not self.armed:
            return
        if self.early_passes:
            if not self._queued:
                self._queued = True
                _after_backward(self._end_early_pass)
            return
        if self._exchanged or (self._buckets and name in self._buckets.sent):
            raise UsageError(
                "a second backward pass came after this step's gradients were averaged. The cause is a second loss, "
                "accumulation by hand, a closure as of LBFGS, or checkpoint(use_reentrant=True). Add the losses up, "
                f"use job.loader(accumulate=) or use_reentrant=False, {_INSTEAD}"
            )
        if not self._queued:
            self._queued = True
            # Twice, to come after a DDP wrapper, which ends the pass by writing its own gradients back.
            _after_backward(lambda: _after_backward(self._exchange))
        if self._buckets and weight.grad is not None and weight.grad.layout == torch.strided:
            self._buckets.add(name)

    def _end_early_pass(self) -> None:
        self._queued = False
        self.early_passes -= 1

    def _exchange(self) -> None:
        self._exchanged = True
        own = {name: weight.grad for name, weight in self._weights.items() if weight.grad is not None}
        for name, gradient in own.items():
            if gradient.layout != torch.strided:
                raise _sparse(name)
        with torch.no_grad():
            overflow = self._hand_over(own)
            if not self._update():
                # The script may still clip and unscale its own gradients; the optimizer will not get them.
                self._abandoned = True
                if self._in_closure:
                    self._drop()
                return
            flags = self._read_flags()
            means = {}
            for index, (name, weight) in enumerate(self._weights.items()):
                if flags[index] or name in own:
                    means[name] = weight.grad = own[name] if name in own else torch.empty_like(weight)
            if overflow or flags[-1]:
                for gradient in means.values():
                    gradient.fill_(math.inf)
            else:
                is_overwritten = any(wrapper.require_backward_grad_sync for wrapper in self._model.wrappers)
                in_place = self._stays or (self._buckets and not is_overwritten)
                for name, gradient in means.items():
                    if name not in own or not in_place:
                        self._staging.upload(gradient, self._shared[name])

    def _update(self) -> bool:
        """False if the exchange was abandoned."""
        return self._send({"op": "update"})["op"] == "ok"

    def _hand_over(self, own: dict[str, torch.Tensor]) -> bool:
        """Returns whether zeros travel in place of gradients that are not finite."""
        overflow, self.own = False, 0.0
        if self._buckets:
            self._buckets.finish()
            self.own = self._buckets.sample
        elif not self._stays:
            for name, value in own.items():
                self._staging.download(value, self._shared[name])
            overflow = not all(math.isfinite(self._shared[name].sum()) for name in own)
        self._write(own, overflow)
        if not (self._buckets or self._stays):
            self.own = float(self._sample.read().sum())
        return overflow

    def _write(self, own: dict[str, torch.Tensor], overflow: bool) -> None:
        for name, shared in self._shared.items():
            if (overflow or name not in own) and not (self._buckets or self._stays):
                shared.zero_()
        flags = [False] * _GAP + [name in own for name in self._weights] + [False] * _GAP + [overflow]
        self._flags.copy_(torch.tensor(flags, device="cpu"))

    def _read_flags(self) -> list[bool]:
        return [mean > 0 for mean in self._flags[_GAP:].tolist()]

    def _drop(self) -> None:
        for weight in self._weights.values():
            weight.grad = None
