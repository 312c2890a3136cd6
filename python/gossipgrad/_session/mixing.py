# SPDX-License-Identifier: Apache-2.0
"""Asks the worker for a step's mixes from inside optimizer.step(), so that the script never sees a weight change.

The moments are mixed before the step's first update, and the weights after its last. All processes of a group make
the same requests. python/README.md#hiding-the-exchange has the reasons.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from typing import Any

import torch

from .._optim.held_back_mix import HeldBackMix, weights_of
from .._optim.hooks import after_gradients, eager, register_first_post_hook
from .._optim.missed_updates import MissedUpdates
from .._protocol.messages import Message, Request
from .._replica.training_checks import Sample
from .._state.script_state import State

_COUNTED_STEPS = 8  # whose updates tell which one is the last of a step
_MAX_FIRST_SKIPS = 8  # After so many steps without optimizer.step(), the script's updates count as running no hook.


class Mixing:
    """Is idle in a step whose exchange does not mix on request.

    Attributes:
        has_mixed: the weights were mixed in the present step.
    """

    def __init__(self, state: State, request: Callable[[Request], Message], await_device: Callable[[], None]) -> None:
        """`await_device` returns once a wait for a partner would be the link's fault, and not the GPU's."""
        self._state = state
        self._request = request
        self._await_device = await_device
        model = state.replica.model
        self._missed = MissedUpdates(model.weights.values())
        self._sample = Sample(model.weights.values())
        self._at_start: torch.Tensor | None = None  # the sample, until the step's end
        self._counts = deque([len(model.optimizers)], maxlen=_COUNTED_STEPS)  # of the updates in recent steps
        self._has_seen_update = False
        self._steps_without_update = 0
        self._is_open = self._is_fresh = self._needs_moments = self.has_mixed = False
        self._can_hold_back = True
        self._depth = 0  # of calls of step(), which a wrapper nests
        self._updates = 0
        self._stepped: list[Any] = []  # the optimizers of the present step
        self._held_back = HeldBackMix()

    def watch(self, optimizer: Any) -> None:
        """Call before the corrections hook into the optimizer, since they read the moments."""
        if hasattr(optimizer, "_optimizer_step_post_hooks"):  # A wrapper may not have initialised its base.
            optimizer.register_step_pre_hook(eager(self._before_step))
            register_first_post_hook(optimizer, self._after_step)  # The script's own may clamp or copy the weights.

    def begin_step(self, keys: Message) -> bool:
        """Returns whether the step mixes on request."""
        self._is_open = keys.get("mixes", False)
        self._is_fresh = self._needs_moments = self._is_open and keys.get("fresh", False)
        self._can_hold_back = not keys.get("signs")  # sign-mean would take the gap for this worker's progress.
        self.has_mixed = False
        self._depth = self._updates = 0
        self._missed.begin_step()
        self._at_start = self._sample.read() if self._is_open else None
        return self._is_open

    def end_step(self) -> None:
        """Mixes after an update that ran no hook, as in a CUDA graph. A skipped step leaves the weights alone."""
        if self._updates:
            self._counts.append(self._updates)
        elif self._is_open and self._at_start is not None:
            self._steps_without_update += 1
            # The sample may miss an update that changes few weights.
            runs_no_hook = not self._has_seen_update and self._steps_without_update > _MAX_FIRST_SKIPS
            has_moved = runs_no_hook or not self._at_start.equal(self._sample.read())
            if any(self._state.replica.model.group.gather(has_moved)):
                self._mix_weights()
        if self._at_start is not None:
            self._state.checks.has_skipped = self._is_open and not self._updates
        self._at_start = None
        self.close()
        self._state.momentum.share()

    def notes(self) -> str:
        """Returns what the worker is to gossip in the next step."""
        return self._missed.notes() if self._is_fresh else ""

    def close(self) -> None:
        """Makes no more requests until the next step."""
        self._is_open = self._needs_moments = False
        self._updates = 0
        self._stepped.clear()
        self._held_back.drop()
        self._missed.after_update()

    def _before_step(self, optimizer: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        self._state.momentum.note_update()
        self._has_seen_update = True
        self._depth += 1
        if self._depth > 1 or not self._is_fresh:
            return None
        return after_gradients(args, kwargs, lambda: self._prepare(optimizer))

    def _prepare(self, optimizer: Any) -> None:
        if self._needs_moments:
            self._needs_moments = False
            self._await_device()
            self._missed.hear(self._request({"op": "mix", "what": "moments"}).get("notes", ""))
        self._missed.before_update(optimizer)

    def _after_step(self, optimizer: Any, *_: object) -> None:
        self._depth -= 1
        if self._depth > 0:
            return
        self._missed.after_update()
        self._updates += 1
        self._stepped.append(optimizer)
        self._held_back.release(optimizer)
        if self._is_open and self._updates >= min(self._counts):
            waiting = self._waiting_weights()
            if self._can_hold_back or not waiting:
                self._mix_weights(waiting)

    def _waiting_weights(self) -> list[torch.Tensor]:
        """Returns the weights of the optimizers that have not stepped yet, unless those keep copies of them."""
        replica = self._state.replica
        waiting = [each for each in replica.model.optimizers if each not in self._stepped]
        if not waiting or replica.copies.iterate_keys or replica.copies.masters():
            return []
        updated = {id(weight) for optimizer in self._stepped for weight in weights_of(optimizer)}
        return [weight for optimizer in waiting for weight in weights_of(optimizer) if id(weight) not in updated]

    def _mix_weights(self, waiting: Sequence[torch.Tensor] = ()) -> None:
        self._is_open = self._needs_moments = False
        self.has_mixed = True
        self._state.note_update()
        self._await_device()
        with self._held_back.holding(waiting), self._state.replica.mixed_in_step():
            self._request({"op": "mix", "what": "weights"})
        self._state.checks.note_mix()
