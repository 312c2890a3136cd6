# SPDX-License-Identifier: Apache-2.0
"""The processes of all present workers as one world, with one collective from which the others are made.

Size and ranks change only when a step begins or a round ends. Until then, a copy of another process's value stands in
for one that is missing, so that shapes stay valid and sums stay good estimates.

With shares, the workers take different numbers of batches in a step. Only a step's last batch then has a counterpart on
every worker, so a collective in an earlier one has only this worker's values.
"""

from __future__ import annotations

import contextlib
import enum
import os
import socket
import time
import uuid
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import torch

from .._base import safetensors
from .._protocol.alone import Alone
from .._protocol.messages import Message
from .._session.session import Session

# What the statistics inside the steps may cost: so many seconds, and this share of the time.
_FREE_SECONDS, _MAX_SHARE = 1.0, 0.05


class Scope(enum.Enum):
    JOB = enum.auto()
    ALONE = enum.auto()  # the size and the collectives are this worker's, but the job keeps its one main process
    WORKER = enum.auto()  # torch's own world


class _Seat(NamedTuple):
    name: str
    processes: int
    machine: str


class World:
    """Attributes:
    plans: no training has begun, so a script that asks for the size computes its schedule.
    scales_loss: a Trainer computes a loss, which it multiplies by the size that it is told.
    together: all workers pass here with one model.
    is_unpaired: the other workers may have no batch that matches the present one.
    has_equal_groups: all workers had equally many processes when they last met.
    misses: the collectives so far that have lacked a value.
    earlier: the steps of each round of the trainings that have ended.
    early_size: the number of processes that Accelerate or Trainer has stated before the training; 0 if none.
    """

    session: Session  # set by enter()

    def __init__(self) -> None:
        self.is_entered, self.scope, self.plans = False, Scope.JOB, True
        self.has_equal_groups = True
        self.together, self.misses, self.earlier = True, 0, list[int]()
        self._view: int | None = None
        self.early_size, self.scales_loss = 0, False
        self._is_united = self._is_late = self._repeats = False
        self.is_unpaired = self._precedes_backward = self._is_accumulating = False
        self._was_alone = self._is_cut = False
        self._counts, self._waited, self._began = True, 0.0, time.monotonic()

    def enter(self, session: Session) -> None:
        self.session, self._worker, self._group = session, session.worker, session.worker.group
        # Containers and namespaces may have one name and different disks.
        disks = [(place.st_dev, place.st_ino) for place in map(os.stat, ("/", "."))]
        machine = f"{socket.gethostname()} {disks}"
        self._own = _Seat(*self._group.gather([uuid.uuid4().hex, self._group.size, machine])[0])
        self.is_entered, self._is_late = True, self.joins
        self._guess_seats()
        self.meet()
        if self.early_size not in (0, self.planned_size):
            self._worker.warn(
                f"the script was told a world size of {self.early_size} before it imported its adapter, but the job "
                f"has {self.planned_size} processes, so a schedule or rate computed from it is wrong. Put "
                "`import gossipgrad.accelerate` or `import gossipgrad.transformers` at the top of the script"
            )

    def release(self) -> Session | None:
        """For a script that calls gossipgrad.join() after all."""
        if not self.is_entered or hasattr(self.session, "script"):
            return None
        self.is_entered = False
        if self.early_size not in (0, self._group.size):
            self._worker.warn(
                f"the script was told a world size of {self.early_size} because it imports an adapter, but after "
                f"gossipgrad.join() its framework counts {self._group.size}. Use the adapter, or remove its import"
            )
        return self.session

    @contextlib.contextmanager
    def within(self, scope: Scope) -> Iterator[None]:
        outer, self.scope = self.scope, scope
        try:
            yield
        finally:
            self.scope = outer

    @property
    def is_shown(self) -> bool:
        return self.is_entered and self.scope is not Scope.WORKER

    @property
    def spans_job(self) -> bool:
        return self.is_entered and self.scope is Scope.JOB and not self._is_cut

    @property
    def is_in_step(self) -> bool:
        return self._view is not None

    @property
    def joins(self) -> bool:
        return self._worker.hello.get("joins", False)

    @property
    def leads(self) -> bool:
        return self._worker.rank == 0

    @property
    def is_main(self) -> bool:
        return self.leads and self._group.rank == 0

    @property
    def leads_machine(self) -> bool:
        return self.leads or self._is_first_on_machine

    @property
    def workers(self) -> int:
        return len(self._seats) if self.spans_job else 1

    @property
    def size(self) -> int:
        return sum(seat.processes for seat in self._seats) if self.spans_job else self._group.size

    @property
    def planned_size(self) -> int:
        return self._worker.replicas * self._worker.width

    @property
    def worker_rank(self) -> int:
        return 0 if self.leads or not self.is_shown else self._seats.index(self._own)

    @property
    def rank(self) -> int:
        return sum(seat.processes for seat in self._seats[: self.worker_rank]) + self._group.rank

    @property
    def shard(self) -> int:
        """This process's place among `size`."""
        return self.rank if self.spans_job else self._group.rank

    def _guess_seats(self) -> None:
        self._seats = [_Seat("", self._worker.width, "")] * self._worker.size
        self._seats[self._worker.rank] = self._own

    def meet(self) -> None:
        """Call where all workers pass: at the start, and at the end of a round or of the training."""
        self.together, self._is_united, self._view = True, False, None
        self._is_late &= not self.session.done
        self.scope = Scope.JOB if self.scope is Scope.ALONE else self.scope
        self.end_batch()
        if parts := self._exchange("meet", list(self._own), optional=False):
            self._seats = [_Seat(*seat) for seat in parts.values()]
            self.has_equal_groups = len({seat.processes for seat in self._seats}) == 1
        self._is_first_on_machine = next(s for s in self._seats if s.machine == self._own.machine) == self._own

    def begin_step(self, keys: Message) -> None:
        is_new = self._view not in (None, keys["view"]) or self._is_late
        if is_new or (len(self._seats), self._seats.index(self._own)) != (keys["size"], keys["rank"]):
            self._guess_seats()
            self._counts = False  # a joining worker does not know whether the others do
        self.together = keys.get("deal", False) and keys["within"][0] == 0
        self.together |= self._view is None and not self._is_late
        self._view = keys["view"]
        self.scope, self.plans, self._is_united, self._is_cut = Scope.JOB, False, False, False
        self.end_batch()

    def begin_batch(self, is_last: bool, is_even: bool) -> None:
        """`is_even`: all workers take the same batches in this step."""
        self.scope, self._is_late, self._is_united = Scope.JOB, False, False
        self._precedes_backward, self._is_accumulating = True, not is_last
        self.is_unpaired = not (is_last or is_even)

    def note_backward(self) -> None:
        self._precedes_backward = False

    def end_batch(self) -> None:
        """Says that every worker runs the following code equally often."""
        self.is_unpaired = self._precedes_backward = self._is_accumulating = False

    def note_update(self) -> None:
        self.together = self._is_united = False
        self.end_batch()

    def note_scripts_collective(self) -> None:
        """Keeps the workers' batches equal if the script relies on a collective within them."""
        if self.spans_job and (self._precedes_backward or self._is_accumulating):
            self.session.keeps_share = True

    def unite(self) -> bool:
        """Call before an evaluation. Returns whether all workers are here; they then hold one model."""
        misses = self.misses
        if not (self._is_united and self.is_in_step) and self.spans_job:
            self.collect("evaluation", None, optional=True)
            is_equal = self.together or self.workers == 1 or self._worker.hello.get("identical_replicas")
            self._is_cut = self.session.done and self._was_alone  # no further view will repair that
            self._is_united = self.misses == misses and bool(is_equal or self.session.unite())
        return self._is_united and self.spans_job

    def evaluate(self, run: Callable[[], Any], alone: Scope) -> Any:
        """Shared out if all workers are here from its start to its end. Otherwise each runs all of it, `alone`."""
        misses = self.misses
        if self.unite():
            self._repeats = True  # so a miss is no cause for a warning
            try:
                result = run()
            finally:
                self._repeats = False
            self.collect("barrier", None)
            if self.misses == misses:
                return result
        with self.within(alone):
            return run()

    def write(self, save: Callable[[], object]) -> None:
        """On the first worker, and again on its successor if it is lost meanwhile."""
        save, led = self.within(Scope.WORKER)(save), self.leads
        if led:
            save()
        self.collect("write", None, optional=True)
        if self.leads and not led:
            save()

    def collect(self, name: str, value: Any, optional: bool = False, is_statistic: bool = False) -> list[Any]:
        """The values of all processes, by rank.

        An `optional` call gives way to another one. A statistic is estimated where waiting for it costs too much.
        """
        is_statistic = is_statistic and self.is_in_step and not self._is_united
        is_cheap = self._worker.hello.get("identical_replicas") or self._counts
        parts = {}
        if self.spans_job and (is_cheap or not is_statistic) and not (self._worker.is_calling or self.is_unpaired):
            began, files = time.monotonic(), self._group.collect(safetensors.dumps(value))
            tensors = [torch.frombuffer(file, dtype=torch.uint8) for file in files]
            parts = self._exchange(name, tensors, optional or is_statistic)
            self._waited += is_statistic * (time.monotonic() - began)
        by_seat = {seat: list(map(self._load, files)) for seat, files in parts.items()}
        by_seat = by_seat or {self._own.name: self._of_group(value)}
        if not self.spans_job:
            return by_seat[self._own.name]
        if len(by_seat) < len(self._seats):
            self.misses, self._is_united = self.misses + 1, False
            self._counts &= self.is_unpaired or not is_statistic
            if not (optional or is_statistic or name in ("barrier", "broadcast")):
                self.warn_of_miss(name)
        found = list(by_seat.values())
        rows = found if len(found) == len(self._seats) else [by_seat.get(seat.name, found[0]) for seat in self._seats]
        return [row[index % len(row)] for seat, row in zip(self._seats, rows) for index in range(seat.processes)]

    def ratio(self, name: str, own: torch.Tensor) -> torch.Tensor:
        """Returns the workers' sum of `own[0]` over that of `own[1]`, as a statistic. Every process must call it.

        A worker counts with the mean of its processes. The result stays a fair estimate where workers are missing.
        """
        parts = self.collect(name, own / self._group.size, is_statistic=True)
        total, weight = torch.stack([part.to(own.device) for part in parts]).sum(0)
        return torch.div(total, weight.clamp_min(torch.finfo().tiny))

    def _of_group(self, value: Any) -> list[Any]:
        if self._group.size == 1:
            return [value]
        files = self._group.gather(safetensors.dumps(value).hex())
        return [safetensors.loads(bytearray.fromhex(file), self.session.device) for file in files]

    def _load(self, data: torch.Tensor) -> Any:
        file = bytearray(len(data))
        torch.frombuffer(file, dtype=torch.uint8).copy_(data)
        return safetensors.loads(file, self.session.device)

    def _exchange(self, name: str, value: Any, optional: bool) -> dict[str, Any]:
        """By worker, for those that have made the same call; empty if they cannot meet."""
        is_tired = self._waited > _FREE_SECONDS + _MAX_SHARE * (time.monotonic() - self._began)
        own = {"call": name, "optional": optional, "seat": self._own.name, "value": value, "is_tired": is_tired}
        while not (self._is_late or isinstance(self._worker.link, Alone)):
            answer = self.session.collect(own) or []
            self._was_alone = not answer
            parts = [part for part in answer if isinstance(part, dict) and "seat" in part]
            self._counts = (self._counts or name == "meet") and not any(part["is_tired"] for part in parts)
            if optional or not any(part["optional"] and part["call"] != name for part in parts):
                return {part["seat"]: part["value"] for part in parts if part["call"] == name}
        return {}

    def warn_of_miss(self, name: str) -> None:
        is_log = self.is_unpaired and not self._precedes_backward
        if not (is_log or self._repeats or self._is_late or isinstance(self._worker.link, Alone)):
            self._worker.warn(
                f"{name}() has lacked some workers, which were lost or at another batch. Copies of the others' values "
                "stood in for theirs, so a metric computed from it covers only a part of the data"
            )


world = World()
