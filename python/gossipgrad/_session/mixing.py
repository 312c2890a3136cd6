# SPDX-License-Identifier: Apache-2.0
"""Asks the worker for each mix of a step just before the script needs it, so that computing hides the exchange.

A step with fresh partners makes these requests, in this order: one for each bucket of the weights, `relay`, which
lets the momentum travel to the last partner, and `momentum`. All processes of a group make all of them.
docs/design.md#hiding-the-exchange has the reasons.
"""

from __future__ import annotations

import bisect
from collections.abc import Callable, Mapping
from typing import Any

import torch
from torch import Tensor, nn
from torch.utils.hooks import RemovableHandle

from .._protocol.messages import Message, Request
from .._state.script_state import State
from .first_uses import FirstUses, Hook

# The step in which the modules are watched, among those with fresh partners. A model is compiled before it.
_WATCHED_STEP = 2


class Mixing:
    """Is idle in a step without fresh partners. Its hooks are on the model only until their request is made."""

    def __init__(self, state: State, request: Callable[[Request], object], places: Mapping[str, Tensor]) -> None:
        """`places` are those of the momentum in the worker's memory, by weight."""
        self._places = places
        self._shares_momentum = False
        self._state = state
        self._replica = state.replica
        self._request = request
        self._steps = 0
        self._watcher: FirstUses | None = None
        self._needs: dict[nn.Module | None, int] = {}  # In floats from the start. It is empty if nothing is hidden.
        self._ends: list[int] = []  # of the present step's buckets
        self._mixed = 0  # buckets
        self._has_begun = False  # The step's training forward pass has.
        self._momentum_requests: list[Request] = []  # those that are still to be made
        self._module_hooks: list[RemovableHandle] = []
        self._relay_hooks: list[RemovableHandle] = []

    def begin_step(self, keys: Message) -> bool:
        """Mixes what no hook can wait for. Returns whether the step has fresh partners."""
        self.close()
        self._shares_momentum = keys.get("shares_momentum", False)
        self._ends = keys.get("bucket_ends", [])
        if not self._ends:
            return False
        self._steps += 1
        self._momentum_requests = [{"op": "mix", "what": "relay"}, {"op": "mix", "what": "momentum"}]
        if self._watcher:
            self._needs = self._agreed_needs(self._watcher)
            self._watcher = None
        hides = bool(self._needs) and not self._replica.copies.iterate_keys
        self._mix_up_to(self._needs[None] if hides else self._ends[-1])
        if self._mixed < len(self._ends):
            modules = [module for module in self._needs if module is not None]
            self._module_hooks = [
                module.register_forward_pre_hook(Hook(self._before_module), prepend=True) for module in modules
            ]
        # FSDP gathers a layer's weights before that layer's hooks run.
        if self._steps == _WATCHED_STEP and not self._replica.model.is_sharded:
            self._watcher = FirstUses(self._replica.model.module)
        return True

    def end_step(self) -> None:
        """Call before `next`. The worker makes up for the requests that the step has not made."""
        self.close()
        if self._shares_momentum:
            with torch.inference_mode(False):
                self._state.momentum.share(self._places)

    def close(self) -> None:
        """Removes the hooks, and makes no more requests until the next step."""
        _remove(self._module_hooks)
        _remove(self._relay_hooks)
        if self._watcher:
            self._watcher.close()
        self._ends = []
        self._mixed = 0
        self._has_begun = False
        self._momentum_requests = []

    def finish_weights(self) -> None:
        """All processes of a group must call it."""
        if self._ends:
            self._mix_up_to(self._ends[-1])

    def before_optimizer(self, _optimizer: object, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        """The pre-hook of optimizer.step(). It must run before the hooks that read the momentum."""
        if torch.compiler.is_compiling():
            return None
        self._state.momentum.note_update()
        closure = next(iter(args[1:]), kwargs.get("closure"))
        if not (self._momentum_requests and callable(closure)):
            self._finish()
            return None

        def compute_and_finish() -> Any:
            loss = closure()
            self._finish()
            return loss

        if args[1:]:
            return (args[0], compute_and_finish, *args[2:]), kwargs
        return args, {**kwargs, "closure": compute_and_finish}

    def _agreed_needs(self, watcher: FirstUses) -> dict[nn.Module | None, int]:
        """Processes that asked at different modules could wait for each other in DDP's collectives."""
        replica = self._replica
        weights = replica.model.weights
        needs = watcher.needs({id(each): replica.offsets[name] + each.numel() for name, each in weights.items()})
        listed = [needs.get(module, -1) for module in (None, *replica.model.module.modules())]
        return needs if all(other == listed for other in replica.model.group.gather(listed)) else {}

    def _before_module(self, module: nn.Module) -> None:
        # An evaluation sees the weights as the last update left them. It may run in one process of a group alone,
        # or on weights that the script has swapped in. Checkpointed layers of a training pass have no gradient mode.
        self._has_begun = self._has_begun or torch.is_grad_enabled()
        if self._has_begun and self._ends:
            self._mix_up_to(self._needs.get(module, 0))

    def _mix_up_to(self, floats: int) -> None:
        count = min(len(self._ends), bisect.bisect_left(self._ends, floats) + 1) if floats else 0
        if count <= self._mixed:
            return
        with self._replica.mixed_in_step():
            while self._mixed < count:
                self._mixed += 1
                self._request({"op": "mix", "what": "weights", "bucket": self._mixed - 1})
        if self._mixed == len(self._ends):
            _remove(self._module_hooks)
            self._state.checks.begin_step()
            self._plan_relay()

    def _plan_relay(self) -> None:
        """The middle of the backward pass leaves each partner's momentum the most time."""
        replica = self._replica
        if replica.model.group.size > 1 or replica.model.is_sharded:  # Not every process may get that gradient.
            self._relay()
            return
        weights = replica.model.weights.items()
        later = [each for name, each in weights if each.requires_grad and 2 * replica.offsets[name] >= self._ends[-1]]
        if later:
            hook = later[0].register_post_accumulate_grad_hook(self._relay)  # type: ignore[no-untyped-call]
            self._relay_hooks = [hook]

    def _relay(self, *_: object) -> None:
        if not torch.compiler.is_compiling() and len(self._momentum_requests) > 1:
            self._request(self._momentum_requests.pop(0))

    def _finish(self) -> None:
        self.finish_weights()
        _remove(self._relay_hooks)
        while self._momentum_requests:
            self._request(self._momentum_requests.pop(0))


def _remove(hooks: list[RemovableHandle]) -> None:
    while hooks:
        hooks.pop().remove()
