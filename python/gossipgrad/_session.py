# SPDX-License-Identifier: Apache-2.0
"""The script's side of docs/formats/script-protocol.md: its requests, and where the job stands."""

from __future__ import annotations

import contextlib
import hashlib
import mmap
import os
import random
import sys
from collections.abc import Iterator, Sequence
from typing import Any

import torch

from . import _safetensors
from ._alone import Alone
from ._errors import Error, warn
from ._extras import Extras, Stateful
from ._gradients import Gradients, refuse_sparse, scratch_floats
from ._link import VERSION, Frame, Link, Stopped
from ._logged import Logged, number
from ._model import Model
from ._replica import Replica
from ._schedulers import Schedulers


def _seed(*parts: object) -> int:
    """31 bits, which every library takes."""
    return int.from_bytes(hashlib.sha256(repr(parts).encode()).digest()[:4], "little") >> 1


class Session:
    # Set by open().
    _replica: Replica
    _extras: Extras
    _schedulers: Schedulers

    def __init__(self, link: Link, module: torch.nn.Module, optimizers: Sequence[torch.optim.Optimizer]) -> None:
        self._link = link
        self._module = module
        self._optimizers = optimizers
        self._hello = hello = link.receive().keys
        if hello.get("version") != VERSION:
            raise Error(
                f"gg-worker speaks version {hello.get('version')} of the script protocol, and this package "
                f"{VERSION}: install both from one release"
            )
        self.tracked: list[Stateful] = []
        self.logged = Logged()
        self.rank: int = hello["rank"]
        self.size: int = hello["size"]
        self.job_seed = int(hello["seed"])
        self.seed = _seed(self.job_seed, self.rank, hello.get("view", 0))
        self.plan: dict[str, int] = {}  # the keys of `open` that say how long the job is; empty before
        self.step = 0
        self.total_steps = 0
        self.epoch = 0  # of the script's present loop over the loader, or its next one
        self.progress = 0.0
        self.no_wait = False  # in the present step
        self.done = False
        self._planned = 0  # steps, for the size that the schedulers were made for
        self._taken = 0  # steps that the schedulers have seen, also on the workers that their state came from
        self._planned_per_epoch = 0  # with a loader
        self._position = 0  # of the present step, in planned steps
        self._left_lock_step = False  # from then on the schedulers follow the position
        self._begun = False
        self._in_step = False
        self._in_body = False  # the script has got a batch or the number of the present step
        self._averaging = False
        self._verified = False
        self._gradients: Gradients | None = None

    def open(self, plan: dict[str, int], planned_steps: int) -> None:
        model = Model(self._module, self._optimizers)
        self._replica = Replica(model)
        self._extras = Extras(model, self.tracked)
        self._schedulers = Schedulers(self._optimizers, self.tracked)
        self._extras.verify()
        alone, sync = isinstance(self._link, Alone), self._hello["sync"]
        if not alone:
            self._replica.require_float32_range()
        if sync == "gradients":
            refuse_sparse(self._module)
        self.plan, self._planned = plan, planned_steps
        self._planned_per_epoch = planned_steps // plan["epochs"] if "samples" in plan else 0
        opened = self._request(
            "open",
            ("opened",),
            version=VERSION,
            weights=[{"name": name, "shape": list(t.shape)} for name, t in model.weights.items()],
            buffers=[{"name": name, "shape": list(t.shape)} for name, t in model.statistics.items()],
            scratch=scratch_floats(len(model.weights)) if sync == "gradients" else 0,
            checksum="" if alone else model.checksum(),
            **plan,
        )
        if alone:
            return
        if opened.descriptor is None:
            raise Error("the shared memory did not arrive from gg-worker; the script may have too many open files")
        try:
            memory = mmap.mmap(opened.descriptor, opened.keys["bytes"])
        finally:
            os.close(opened.descriptor)
        self._replica.share(memory, opened.keys["weights"], opened.keys["buffers"])
        if sync == "gradients":
            self._gradients = Gradients(self._replica, memory, opened.keys, self._update)
            compiler: Any = torch.compiler
            for optimizer in self._optimizers:
                optimizer.register_step_pre_hook(compiler.disable(self._before_optimizer))

    def next(self) -> Frame:
        """Ends the present step. Returns `step`, `epoch_end` or `done`."""
        if self._gradients and self._in_step and self._hello["algorithm"] == "allreduce":
            self._gradients.require_backward()
        if self._in_step and not self._verified:  # only now has the optimizer a state
            self._verified = True
            self._extras.verify()
        answer = self._end_step("next", ("step", "epoch_end", "done"))
        if answer.keys["op"] == "step":
            self._begin_step(answer.keys)
        return answer

    def finish(self) -> None:
        if not self.done:
            with contextlib.suppress(Stopped):  # the script has left its loop for a signal
                self._end_step("finish", ("done",))

    def leave(self) -> None:
        """A signal has ended the job here. What the script does next, it does alone with its own weights."""
        self._link, self.done = Alone(), True
        if self._gradients:
            self._gradients.armed = False

    def begin_batch(self, first: bool, last: bool) -> None:
        """Call just before the script gets a batch of the present step."""
        if first:
            if self.size > 1:
                self._schedulers.warn_if_untracked()
            if self._left_lock_step:
                self._taken += self._schedulers.move(self._position - self._taken)
            if self._taken >= self._planned:
                self._schedulers.hold()
            self._schedulers.begin_step(may_repeat=self._left_lock_step)
            self._taken += 1
            self._in_body = True
        if self._gradients:
            self._gradients.armed = last

    def end_epoch(self) -> None:
        """Call when the script's loop over the loader has run to its end."""
        self._schedulers.keep_last_step()
        if not self.done:
            self.epoch += 1

    def send_logged(self) -> None:
        self._request("log", ("ok",), logged=self.logged.take())

    @contextlib.contextmanager
    def averaged(self) -> Iterator[None]:
        if self.done or self._averaging or not self._begun:
            yield
            return
        with self._replica.restored():
            answer = self._exchange("average", ("ok", "alone"), in_step=self._in_body).keys
            if answer["op"] == "alone":
                warn(f"job.averaged() has this worker's own weights, not the mean: {answer['reason']}")
            self._averaging = True
            try:
                yield
            finally:
                self._averaging = False

    def _end_step(self, op: str, answers: tuple[str, ...]) -> Frame:
        if self._in_body:
            self._schedulers.end_step()
        self._in_step = self._in_body = False
        if self._gradients:
            self._gradients.armed = False
        rate = number(float(self._optimizers[0].param_groups[0].get("lr") or 0.0))
        answer = self._exchange(op, answers, logged=self.logged.take(), learning_rate=rate)
        if answer.keys["op"] != "epoch_end":
            self.rank, self.size = answer.keys["rank"], answer.keys["size"]
        if answer.keys["op"] == "done":
            self._replica.verify()
            self.done, self.progress = True, 1.0
        return answer

    def _begin_step(self, keys: dict[str, Any]) -> None:
        self.step, self.total_steps = keys["step"], keys["total_steps"]
        self.no_wait = keys.get("no_wait", False)
        self._left_lock_step |= self.no_wait
        self._position = self.step
        if self._left_lock_step and self._planned_per_epoch:  # the number of workers may have changed
            self._position = self.step * self._planned_per_epoch // keys["steps_per_epoch"]
        self._in_step = True
        if self._gradients:
            self._gradients.begin_step()
        if not self._begun and (self.size > 1 or self.step > 0 or keys.get("resumed")):
            seed = _seed(self.job_seed, self.rank, keys["view"], self.step)
            torch.manual_seed(seed)
            random.seed(seed + 1)  # all three are Mersenne Twisters
            if "numpy" in sys.modules:
                sys.modules["numpy"].random.seed(seed + 2)
        self._begun = True

    def _before_optimizer(self, _: object, args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
        if self._gradients and not self.done:
            self._gradients.before_optimizer(any(map(callable, [*args[1:], kwargs.get("closure")])))

    def _update(self) -> bool:
        return bool(self._exchange("update", ("ok", "abandoned")).keys["op"] == "ok")

    def _exchange(self, op: str, answers: tuple[str, ...], **keys: Any) -> Frame:
        """A request during which the worker may read and write the weights."""
        if self._averaging:
            raise Error("the script trains or finishes inside `with job.averaged()`, whose changes are undone on exit")
        self._replica.publish()
        answer = self._request(op, answers, **keys)
        self._replica.adopt()
        return answer

    def _request(self, op: str, answers: tuple[str, ...], **keys: Any) -> Frame:
        self._link.send({"op": op, **keys})
        while True:
            frame = self._link.receive()
            if frame.keys["op"] in answers:
                return frame
            if frame.keys["op"] == "get_state":
                self._link.send({"op": "state"}, self._get_state(frame.keys["what"]))
            elif frame.keys["op"] == "set_state":
                self._link.send(self._set_state(frame.keys["what"], frame.blob, frame.keys.get("check", False)))
            else:
                raise Error(
                    f"gg-worker answered `{op}` with {frame.keys}: install it and this package from one release"
                )

    def _get_state(self, what: str) -> bytearray:
        self._replica.verify()
        if what == "model":
            return self._replica.dump()
        if what == "whole":
            self._replica.adopt()
            return _safetensors.dump(self._replica.model.whole())
        loop = {"epoch": self.epoch, "progress": self.progress, "planned": self._planned, "taken": self._taken}
        pace = {"planned_per_epoch": self._planned_per_epoch, "left_lock_step": self._left_lock_step}
        return self._extras.dump({**loop, **pace, "plan": self.plan})

    def _set_state(self, what: str, file: bytearray, check: bool) -> dict[str, Any]:
        try:
            if what == "model":
                self._replica.load(file, check)
            else:
                loop = self._extras.load(file, check)
                if not check:
                    self._planned, self._taken = loop["planned"], loop["taken"]
                    self._planned_per_epoch = loop.get("planned_per_epoch", self._planned_per_epoch)
                    self._left_lock_step = loop.get("left_lock_step", False)
                    self._schedulers.keep_last_step()
                    if loop["plan"] == self.plan:  # a resumed job may have been given more epochs
                        self.progress = loop["progress"]
                        self.epoch = self.epoch if self._begun else loop["epoch"]
        except Exception as error:  # load_state_dict() is the user's code
            return {"op": "refused", "message": str(error) if isinstance(error, Error) else repr(error)}
        return {"op": "state"}
