# SPDX-License-Identifier: Apache-2.0
"""Everything of a script that its worker reads and writes: small states as bytes, large ones as files."""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field
from itertools import chain
from typing import Any

import torch

from .._base import files, safetensors
from .._base.dtensor import gathered, is_sharded
from .._base.errors import Warn
from .._base.fingerprint import fingerprint
from .._optim.later import LaterOptimizers
from .._optim.loss_scaling import LossScaling
from .._optim.momentum import Momentum
from .._optim.schedulers import Paces, Schedulers, learning_rates
from .._protocol.messages import Hello, Plan, Request
from .._replica.buffers_and_frozen import Unmixed
from .._replica.final_model import Edits
from .._replica.model import Model, Optimizers, Overrides, plain
from .._replica.replica import Replica
from .._replica.training_checks import FIRST_STEPS, Checks
from .clock import Clock
from .first_rates import FirstRates
from .found_objects import FoundObjects
from .resume_state import KEY, Extras, Part, Stateful
from .tracked_objects import Tracked
from .weight_blends import WeightBlends

_MAX_SPARE_FROZEN_BYTES = 1 << 26
_DIVISION = ("batch_size", "global_batch", "least_batch", "width")  # keys of a plan
_Content = tuple[dict[str, torch.Tensor], dict[str, str]]  # of a file: tensors and metadata


@dataclass
class Script:
    """What the script has handed over or said before its loop."""

    module: torch.nn.Module
    optimizers: Optimizers
    overrides: Overrides
    tracked: list[Stateful] = field(default_factory=list)
    stored: list[Part] = field(default_factory=list)  # read only for a checkpoint or a joining worker
    covered: list[object] = field(default_factory=list)  # objects whose state an adapter stores in another form
    paces: Paces = field(default_factory=dict)
    unshared: set[str] = field(default_factory=set)  # names of tensors that differed between the first workers
    order_seed: int | None = None  # if it has one for its data alone
    asked_length: bool = False  # of its loader


class State:
    """Attributes:
    epoch: of the script's present loop over the loader, or its next one.
    order_seed: of the sample order.
    inherited: the job had trained before this process got its state.
    has_peers: the job has other processes.
    """

    # Set by watch().
    checks: Checks
    tracked: Tracked
    loss_scaling: LossScaling  # Set by the session.

    def __init__(self, model: Model, script: Script, clock: Clock, hello: Hello, warn: Warn, is_absent: bool) -> None:
        """`is_absent`: the script was started alone, so nothing is stored."""
        self._model, self._script, self._clock, self._hello, self._warn = model, script, clock, hello, warn
        # Where the replicas stay equal, running statistics are rank 0's, as under DDP.
        mixes_statistics = not hello.get("identical_replicas")
        self.replica = Replica(model, mixes_statistics)
        self.momentum = Momentum(model.weights, model.optimizers, model.overrides.adam_correction)
        self.edits = Edits(self.replica)
        self.unmixed = Unmixed(model, mixes_statistics, script.unshared)
        self.later = later = LaterOptimizers(model.optimizers, model.names)
        stored = [*script.stored, Part("later optimizers", later.state_dict, later.load_state_dict)]
        self._found = FoundObjects(warn)
        given = list(script.tracked)
        if not is_absent:
            self._found.find(model, given, script.covered)
        script.tracked += self._found.parts
        self.extras = Extras(model, script.tracked, stored, self.unmixed, is_first=hello["rank"] == 0)
        self.schedulers = Schedulers(model.optimizers, [*given, *self._found.schedules], script.paces, clock.planned)
        self._first_rates = FirstRates()
        self.blends = WeightBlends(model, script.tracked, self._found.module_tensors)
        self.epoch = self.order_seed = 0
        self.readers = 1  # the lanes of a stream
        self.own_streams = False  # each process reads all of its own, instead of a share
        self.begun = self.inherited = self.final = self.has_peers = False
        self._after_epoch: int | None = None  # the one that has ended since the last step
        self._steps, self._verified, self._was_writer = 0, False, False
        self._has_trained = False
        self._measured: dict[str, list[_Content]] = {}  # until it is saved
        self._loaded_plan: Plan = {}
        self.drifting: list[tuple[str, int, str]] = []  # the iterates of rank 0, after a mean of the weights

    def watch(self) -> None:
        """Call when the memory is shared."""
        self.checks = Checks(self._model, self._hello, self._warn)
        self.tracked = Tracked(self._script.tracked, self._model, self.unmixed, self.checks, self._warn)

    def verify_first_step(self) -> None:
        """Only after that has the optimizer a state."""
        if not self._verified:
            self._verified = True
            self.extras.verify()

    def note_update(self, gradient: float | None = None) -> None:
        """Call once in a step, after its update and before its mix. `gradient` is as in Checks.end_step()."""
        if self._hello["sync"] != "gradients":
            self.replica.copies.end_step()
        if self.has_peers:
            self.checks.end_step(gradient)

    def end_step(self) -> None:
        """Call when the script has trained a step."""
        self._has_trained = True
        self.blends.refuse_untracked()
        if not self.schedulers.has_any:
            rate = learning_rates(self._model.optimizers[0])[0]
            self._first_rates.end_step(rate, self._hello.get("joins", False))
        self.schedulers.end_step()
        self._clock.local_step += 1
        if not self._clock.consulted and (name := self.schedulers.astray()):
            self._warn(
                f"the tracked {name} takes its position from the script, but this worker's steps are no longer "
                "the planned ones. Pass it int(job.progress * total_steps) instead of a count of your own"
            )

    def due(self, stepped: bool, is_writer: bool) -> list[str]:
        """The states that travel from or to rank 0 before the next step."""
        self._after_epoch = after_epoch = self._clock.ended_epoch
        self._steps += stepped
        changing = self.unmixed.end_step(after_epoch is not None)
        # Rank 0 alone may have changed one. The others wait to hear of that where they have just met anyway.
        met = after_epoch is not None or self._hello.get("identical_replicas")
        due = ["buffers"] if changing or (met and not is_writer and self.unmixed.began_with_buffers) else []
        if after_epoch is not None or (is_writer and (self._steps == FIRST_STEPS or self.tracked.is_due())):
            due.append("tracked")
        self._was_writer |= is_writer  # then its changes may be those that only rank 0 makes
        inspects = after_epoch is not None or self._steps & (self._steps - 1) == 0
        if self._model.is_sharded and (inspects or self._clock.in_last_step):
            self.tracked.compare_shards()
        if (inspects or "tracked" in due) and self._script.tracked:
            due.append("updated")
        return due

    def get(self, what: str) -> bytearray:
        if what == "checksum":
            return bytearray(self._model.checksum(frozen=True).encode())
        if what == "fingerprint":
            return bytearray(repr([fingerprint(gathered(t)) for t in self.replica.stored().values()]).encode())
        if what == "finite":
            self.replica.mirror.flush()
            is_finite, explosion = self.replica.health()
            return bytearray(f"{is_finite:d} {explosion}".rstrip().encode())
        if what == "buffers":
            return safetensors.dump(self.unmixed.changing_buffers())
        if what == "tracked":
            return self.tracked.dump(self._after_epoch)
        if what == "updated":
            return bytearray() if self._was_writer else self.tracked.dump_updated()
        self.drifting = self.replica.copies.drifting() if self._hello["sync"] != "gradients" else []
        shared = {"buffers": self.unmixed.buffers(), "drifting": self.drifting}
        if what == "unmixed":
            return safetensors.dumps({**shared, "frozen": self.unmixed.changed_frozen()})
        modules = {name: module.get_extra_state() for name, module in self._model.with_extra_state().items()}
        final = {**self.tracked.state(is_final=True), **shared, "modules": modules}
        return safetensors.dumps({**final, "constants": self.unmixed.constants()})

    def measure(self, what: str) -> int:
        self._measured = {what: self._contents(what)}
        return sum(safetensors.lay_out(*content)[2] for content in self._measured[what])

    def save(self, what: str, descriptor: int) -> None:
        contents = self._measured.pop(what, None) or self._contents(what)
        if self._model.group.rank:  # only to take part in the gathers
            contents = [({name: t for name, t in tensors.items() if is_sharded(t)}, {}) for tensors, _ in contents]
        parts = chain.from_iterable(files.content(*content) for content in contents)
        try:
            if not self._model.group.rank:
                files.write(descriptor, parts)
        finally:
            deque(parts, maxlen=0)

    def load(self, what: str, descriptor: int, check: bool) -> None:
        file = files.Reader(descriptor)
        if what == "model" or (what == "replica" and KEY not in file.metadata):
            self.replica.load(file, check)
            if not check and not self._has_trained:  # a resumed job, or a joining worker
                self.replica.note_start()
            if what == "model":
                return
            file = file.following()
        self.replica.mirror.flush()
        loop = self.extras.load(file, check, self._hello.get("joins", False))
        if self._clock.rounds:
            self._clock.rounds.require_fit(loop)
        if not check:
            self._set_loop(loop)
            self.momentum.share()

    def locate(self, epoch: int, read: int) -> Request:
        """Where the loaded checkpoint stands in this script's rounds; nothing if they are the same."""
        if not self._clock.rounds or self._clock.rounds.are_those_of(self._loaded_plan):
            return {}
        start, start_read = self._clock.rounds.relocate(self._loaded_plan, epoch, read)
        return {"start": start, "start_read": start_read}

    def _contents(self, what: str) -> list[_Content]:
        if not self.final:  # after that the script may convert its model
            self.replica.verify()
        self.replica.mirror.flush()
        if what in ("whole", "spare"):
            self.replica.adopt()
            return [(self._model.whole() if what == "whole" else self._spare(), {})]
        model: list[_Content] = [] if what == "extra" else [(self.replica.stored(), {})]
        return model if what == "model" else [*model, self._extra()]

    def _spare(self) -> dict[str, torch.Tensor]:
        """The whole model, without a large part that the script can build again."""
        frozen = {id(t): t.numel() * t.itemsize for t in map(self.unmixed.frozen.__getitem__, self.unmixed.constants())}
        large = frozen if sum(frozen.values()) > _MAX_SPARE_FROZEN_BYTES else {}
        skipped = {plain(name) for name, t in self._model.module.state_dict(keep_vars=True).items() if id(t) in large}
        return {name: tensor for name, tensor in self._model.whole().items() if name not in skipped}

    def _extra(self) -> _Content:
        clock = self._clock
        loop = {"epoch": self.epoch, "progress": clock.progress, "plan": clock.plan, "seed": self.order_seed}
        pace = {"planned_per_epoch": clock.per_epoch, "left_lock_step": clock.disturbed, "local": clock.local_step}
        schedules = {name: getattr(self.schedulers, name) for name in ("planned", "taken", "periods")}
        replica = {"readers": self.readers, "companions": list(self.replica.copies.iterate_keys)}
        rest = {"own_streams": self.own_streams, "rates": self._first_rates.state(), "ends_epoch": self._ends_epoch()}
        losses = {"loss_scaling": self.loss_scaling.errors}
        return self.extras.content({**loop, **pace, **schedules, **replica, **rest, **losses})

    def _ends_epoch(self) -> bool:
        clock = self._clock
        return clock.ended_epoch is not None or (clock.position + 1) % clock.epoch_steps == 0

    def set(self, what: str, file: bytearray) -> None:
        if what == "buffers":
            buffers, _ = safetensors.load(file)
            self.unmixed.load(buffers, resize=False)
            self.unmixed.changed.update(buffers)
        elif what == "tracked":
            self.tracked.receive(file)
        elif what == "updated":
            self.tracked.receive_updated(file)
        else:
            self._set_unmixed(safetensors.loads(file))

    def _set_unmixed(self, state: dict[str, Any]) -> None:
        self.unmixed.load({**state["buffers"], **state["frozen"]})
        self.unmixed.changed.update(state["frozen"])
        self.drifting = state["drifting"]
        if "constants" in state:  # the final state
            self.tracked.take_all(state)
            for name, module in self._model.with_extra_state().items():
                module.set_extra_state(state["modules"][name])
            for name in [name for name in self.unmixed.changed_frozen() if name in state["constants"]][:1]:
                self._warn(
                    f"the frozen parameter {name} has changed on some workers, but not on rank 0, so the final "
                    "models differ. Change it on rank 0 too"
                )

    def _set_loop(self, loop: dict[str, Any]) -> None:
        clock, own_per_epoch = self._clock, self._clock.per_epoch
        self._loaded_plan = loop["plan"]
        if "lengths" in loop["plan"] or "dataset" not in loop["plan"]:  # else it has the steps of a round
            clock.rescale(loop.get("planned_per_epoch", 0))
        clock.disturbed |= loop.get("left_lock_step", False)
        clock.local_step = loop.get("local", loop["taken"])
        self.inherited = clock.local_step > 0
        self.order_seed = loop.get("seed", int(self._hello["seed"]))
        self.readers = loop.get("readers", self.readers)
        if self._hello.get("joins"):  # A resumed script may have another loss.
            self.loss_scaling.errors = loop.get("loss_scaling", self.loss_scaling.errors)
        self.own_streams |= loop.get("own_streams", False)
        ratio, periods = own_per_epoch / (clock.per_epoch or 1) or 1.0, loop.get("periods", ())
        self.schedulers.resume(loop["planned"], loop["taken"], ratio, periods, self._script.asked_length)
        has_same_plan = _lengths_in(loop["plan"]) == _lengths_in(clock.plan)
        if not self._has_trained:
            rates = loop.get("rates") if has_same_plan else None
            self._first_rates.load(rates, loop.get("ends_epoch", True))
        self.replica.copies.note_loaded(loop.get("companions", []))
        if self.inherited:
            self._found.note_inherited()
        self.tracked.note_loaded()
        if has_same_plan:  # a resumed job may have been given more epochs
            clock.progress = loop["progress"]
            self.epoch = self.epoch if self.begun else loop["epoch"]


def _lengths_in(plan: Plan) -> dict[str, object]:
    """Returns the keys that say how long a job is, without those that say how a worker's step may be divided."""
    return {key: value for key, value in plan.items() if key not in _DIVISION}
