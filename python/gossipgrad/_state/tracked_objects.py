# SPDX-License-Identifier: Apache-2.0
"""Rank 0's tracked objects on the other workers: kept for its successor, taken over, or compared with their own."""

from __future__ import annotations

import json
import math
import time
from typing import Any

import torch
from torch.optim.lr_scheduler import ReduceLROnPlateau

from .._base import safetensors
from .._base.dtensor import assign, is_sharded, local
from .._base.errors import Warn
from .._base.fingerprint import fingerprint, is_plain
from .._optim.schedulers import drives, learning_rates, own_schedule, schedulers_in
from .._replica.broadcast import tensors_of
from .._replica.buffers_and_frozen import Unmixed
from .._replica.model import Model
from .._replica.training_checks import Checks
from .resume_state import FOUND, Kept, Part, Stateful

# Between the ends of epochs, rank 0 sends its objects as often as these allow.
_MIN_INTERVAL_SECONDS = 10.0
_MAX_BYTES_PER_SECOND = 1e6
_MAX_SHARE_OF_TIME = 0.01
_LARGE_VALUES = 1 << 16  # a smaller object always travels whole


class Tracked:
    def __init__(
        self,
        objects: list[Stateful],
        model: Model,
        unmixed: Unmixed,
        checks: Checks,
        warn: Warn,
    ) -> None:
        self._objects, self._optimizers, self._unmixed = objects, model.optimizers, unmixed
        self._module, self._device, self._checks, self._warn = model.module, model.device, checks, warn
        self._group = model.group
        self._due_at = time.monotonic() + _MIN_INTERVAL_SECONDS
        self._post: dict[str, Any] | None = None  # rank 0's newest, until it is applied
        self._omitted: list[int | str] = []  # the keys of the objects that rank 0 need not send
        self.note_loaded()

    def note_loaded(self) -> None:
        """The objects hold nothing of this worker's own."""
        self._loaded = [self._digest(item) for item in self._objects]

    def is_due(self) -> bool:
        return bool(self._objects or self._unmixed.frozen) and time.monotonic() >= self._due_at

    def dump(self, after_epoch: int | None) -> bytearray:
        began = time.monotonic()
        post = {**self.state(), "after_epoch": after_epoch, "checks": self._checks.facts(), "omitted": self._omitted}
        for key in post["states"].keys() & self._omitted:
            post["states"][key] = _packed(None)
        file = safetensors.dumps(post)
        now = time.monotonic()
        pause = max(_MIN_INTERVAL_SECONDS, len(file) / _MAX_BYTES_PER_SECOND, (now - began) / _MAX_SHARE_OF_TIME)
        self._due_at = now + pause
        return file

    def dump_updated(self) -> bytearray:
        """Names the large objects that this worker would not take over, such as an EMA that all update."""
        keys = [self._key(i) for i, item in enumerate(self._objects) if _is_large(item) and not self._follows(i)]
        return bytearray(json.dumps(keys).encode() if keys else b"")

    def receive_updated(self, keys: bytearray) -> None:
        self._omitted = json.loads(keys)

    def state(self, is_final: bool = False) -> dict[str, Any]:
        """The final state lacks what the script has not tracked itself: that may differ on purpose."""
        objects = {self._key(index): item for index, item in enumerate(self._objects)}
        states = {key: _packed(item.state_dict()) for key, item in objects.items() if not (is_final and _is_found(key))}
        rates = list(map(learning_rates, self._optimizers))
        return {"states": states, "rates": rates, "frozen": self._unmixed.changed_frozen()}

    def _key(self, index: int) -> int | str:
        return item.name if isinstance(item := self._objects[index], Part) else index

    def receive(self, file: bytearray) -> None:
        self._post = safetensors.loads(file)
        self._checks.compare_updates(self._post["checks"])

    def begin_step(self, epoch: int, comparable: bool, has_epochs: bool) -> None:
        """`comparable`: this is the epoch's first step, and all workers have taken the same steps."""
        post = self._post
        if post is None or post["after_epoch"] != epoch - 1:
            return
        if comparable and not has_epochs:  # it is then stepped inside the loop, and has differed for a while
            self._compare_rates(post)
        self.take_over()
        if comparable:
            self._compare_rates(post)
            self._compare_objects(post)
            self._checks.compare_scales(post["checks"])
            self._checks.compare_weights(post["checks"])

    def take_over(self) -> None:
        """Takes what only rank 0 changes, and its decisions on the learning rate."""
        post, self._post = self._post, None
        if post is None:
            return
        own = set(map(self._key, range(len(self._objects))))
        for key in [key for key in post["states"] if _is_found(key) and key not in own]:  # for rank 0's successor
            kept = Kept(key)
            self._objects.append(Part(key, kept.state_dict, kept.load_state_dict))
            self._loaded.append(self._digest(kept))
        for index in range(len(self._objects)):
            if self._key(index) not in post.get("omitted", ()) and self._follows(index):
                self._load(index, post)
        frozen = {name: value for name, value in post["frozen"].items() if self._unmixed.untouched(name)}
        self._unmixed.load(frozen)
        self._unmixed.changed.update(frozen)

    def _follows(self, index: int) -> bool:
        item = self._objects[index]
        plateau = any(isinstance(scheduler, ReduceLROnPlateau) for scheduler in schedulers_in(item))
        return plateau or self._digest(item) == self._loaded[index]

    def take_all(self, state: dict[str, Any]) -> None:
        self._post = None
        for index in range(len(self._objects)):
            self._load(index, state)

    def _load(self, index: int, post: dict[str, Any]) -> None:
        item, key = self._objects[index], self._key(index)
        if key not in post["states"]:
            return
        item.load_state_dict(_with_live(_unpack(post["states"][key], self._device), item.state_dict(), self._live()))
        self._loaded[index] = self._digest(item)
        # A scheduler keeps its result in the optimizer.
        for optimizer, rates in zip(self._optimizers, post["rates"]):
            scheduled = any(drives(scheduler, optimizer) for scheduler in schedulers_in(item))
            for group, rate in zip(optimizer.param_groups, rates if scheduled else ()):
                group["lr"] = group["lr"].fill_(rate) if isinstance(group["lr"], torch.Tensor) else rate

    def _live(self) -> set[int]:
        """The addresses of the model's tensors. A moving average may list those in its state beside its own."""
        return {local(tensor).data_ptr() for tensor in tensors_of(self._module).values() if tensor.numel()}

    def _digest(self, item: Stateful) -> object:
        tensors: dict[str, torch.Tensor] = {}
        text, live = _pack(item.state_dict(), tensors), self._live()
        return text, [fingerprint(tensor) for tensor in tensors.values() if local(tensor).data_ptr() not in live]

    def compare_shards(self) -> None:
        """All processes of the worker must call it."""
        own, live = [], self._live()
        for item, loaded in zip(self._objects, self._loaded):
            if shards := [local(each) for each in _packed(item.state_dict())[1].values() if is_sharded(each)]:
                holds_values = any(shard.numel() and shard.data_ptr() not in live for shard in shards)
                own.append((type(item).__name__, self._digest(item) != loaded if holds_values else None))
        for (name, changed), *others in zip(*self._group.gather(own)):
            if changed and {also for _, also in others} == {False}:
                self._warn(
                    f"the tracked {name} is sharded, but only the first process updates its shard. job.is_writer is "
                    "true in one process: update the object in all of them, or under `if job.rank == 0`"
                )

    def _compare_rates(self, post: dict[str, Any]) -> None:
        if self._checks.has_skipped or post["checks"]["has_skipped"]:
            return
        pairs = (p for own, first in zip(self._optimizers, post["rates"]) for p in zip(learning_rates(own), first))
        if not all(math.isclose(own, first, rel_tol=1e-6) for own, first in pairs):
            self._warn(
                "the workers' learning rates differ. If a measured number decides them, as with ReduceLROnPlateau, "
                "pass it through job.agree()"
            )

    def _compare_objects(self, post: dict[str, Any]) -> None:
        # Tensors are left out: an average of a replica differs as the replicas do. So may a scaler, and
        # a schedule that notes the last loss: its learning rates are compared instead.
        for item, (key, first) in zip(self._objects, post["states"].items()):
            if key in post.get("omitted", ()):
                continue
            may_differ = isinstance(item, (torch.amp.GradScaler, Part)) or own_schedule(item, self._optimizers)
            if not may_differ and _pack(item.state_dict(), {}) != _pack(_unpack(first, "cpu"), {}):
                self._warn(
                    f"the tracked {type(item).__name__} differs between the workers, and a joining worker gets that of "
                    "any one. Update it from numbers that went through job.agree() or job.gather(), and evaluate "
                    "between rounds or inside job.averaged(), since the workers' models differ too"
                )


def _is_found(key: int | str) -> bool:
    return isinstance(key, str) and key.startswith(FOUND)


def _is_large(item: Stateful) -> bool:
    return sum(tensor.numel() for tensor in _packed(item.state_dict())[1].values()) >= _LARGE_VALUES


def _packed(state: object) -> tuple[str, dict[str, torch.Tensor]]:
    """In this form a state waits on the host, and remembers which of its tensors belong on the device."""
    tensors: dict[str, torch.Tensor] = {}
    return json.dumps(safetensors.pack(state, "", tensors)), tensors


def _unpack(packed: tuple[str, dict[str, torch.Tensor]], device: torch.device | str) -> Any:
    return safetensors.unpack(json.loads(packed[0]), lambda name, moves: packed[1][name].to(device if moves else "cpu"))


def _pack(state: object, tensors: dict[str, torch.Tensor]) -> str:
    return json.dumps(safetensors.pack(state, "", tensors)).replace('"device_tensor"', '"tensor"')


def _with_live(saved: Any, own: Any, live: set[int]) -> Any:
    """`saved`, but with this worker's own tensors where those are the model's."""
    if isinstance(own, torch.Tensor):
        if is_plain(own) and local(own).data_ptr() in live:
            return own
        return assign(own, saved) if is_sharded(own) else saved
    if isinstance(own, dict) and isinstance(saved, dict):
        for key in saved.keys() & own.keys():
            saved[key] = _with_live(saved[key], own[key], live)
    return saved
