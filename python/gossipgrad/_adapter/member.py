# SPDX-License-Identifier: Apache-2.0
"""How an adapter enters the job, and hands over its model and its state."""

from __future__ import annotations

import functools
import re
import sys
from collections.abc import Callable, Sequence
from typing import Any

import torch

from .._base import safetensors
from .._base.errors import UsageError, require_flag
from .._base.safetensors import is_storable
from .._replica.model import Overrides
from .._session.connection import connect, runs_alone
from .._state.resume_state import Part
from . import collectives
from .world import Scope, world

__all__ = ["Member", "Opaque", "Part", "check_version", "enter", "is_storable", "refuse", "runs_alone"]

# The oldest and the newest release of each framework that the tests run.
TESTED_VERSIONS = {"accelerate": ("1.10", "1.16"), "lightning": ("2.4", "2.6"), "transformers": ("5.8", "5.27")}


def enter(grouped: bool = False) -> None:
    """Once in a process. `grouped`: the framework will make a process group of the launcher's ranks."""
    if not world.is_entered:
        world.enter(connect(wrapped=True, grouped=grouped))
        if not world.session.worker.is_absent:
            collectives.install()


class Opaque:
    """Tracks a framework's own records, which may differ between the workers. Checkpoints know it by this name."""

    def __init__(self, get: Callable[[], Any], set: Callable[[Any], None]) -> None:
        self._get, self._set = get, set

    def state_dict(self) -> dict[str, torch.Tensor]:
        return {"file": torch.frombuffer(safetensors.dumps(self._get()), dtype=torch.uint8)}

    def load_state_dict(self, state: dict[str, torch.Tensor]) -> None:
        self._set(safetensors.loads(bytearray(state["file"].tolist()), world.session.device))


class Member:
    """A framework's trainer as a worker of the job. All but the constructor come after enter()."""

    def __init__(self, pace: bool | None, options: dict[str, Any], reduction: str | None = None) -> None:
        require_flag("pace", pace, optional=True)
        if reduction not in (None, "mean", "sum"):
            raise UsageError(f'reduction must be "mean" or "sum", not {reduction!r}')
        if unknown := options.keys() - vars(Overrides()):
            known = ", ".join(["pace", "reduction", *vars(Overrides())])
            raise UsageError(f"unknown keyword {min(unknown)}=: the adapters take {known}")
        self._pace, self._overrides = pace, Overrides(**options)
        self.is_summed = reduction == "sum" if reduction else None  # None leaves it to the loss's autograd graph.

    def adopt(self, model: torch.nn.Module, optimizers: Any, tracked: Sequence[Any], schedulers: Sequence[Any]) -> None:
        """Begins a training. `tracked` may hold None. The script's `pace` applies to the `schedulers`."""
        session = world.session
        if rounds := session.clock.rounds:
            if not session.done:
                session.stop()
                world.meet()
            session.finish(called=True)
            reached = max(world.collect("barrier", session.clock.step))
            world.earlier += [end - begin for begin, end in zip(rounds.bounds, rounds.bounds[1:]) if begin < reached]
            session.begin_next_training()
        session.adopt(model, optimizers, self._overrides)
        session.script.tracked += filter(None, tracked)
        session.script.paces = {id(scheduler): self._pace for scheduler in schedulers}
        self.cover(*schedulers)

    def cover(self, *objects: object) -> None:
        """Says that the adapter stores their state, so that the job does not track them as well."""
        world.session.script.covered += objects

    def track(self, *parts: Part) -> None:
        """Their names need not differ."""
        tracked = world.session.script.tracked
        for part in parts:
            part.name += f" {sum(isinstance(p, Part) and p.name.rpartition(' ')[0] == part.name for p in tracked) + 1}"
            tracked.append(part)

    def store(self, name: str, save: Callable[[], Any], load: Callable[[Any], None]) -> None:
        """For hooks of the script's, which run only for a checkpoint or a joining worker."""
        session, alone = world.session, world.within(Scope.WORKER)
        part = Part(
            name, lambda: session.clock.local_step and alone(save)(), lambda state: state and alone(load)(state)
        )
        session.script.stored.append(part)

    def on_succession(self, callback: Callable[[], object]) -> None:
        """Runs it if this process becomes the main one during this training."""
        session, clock = world.session, world.session.clock
        if not world.is_main:
            session.succession.on_writer(lambda: session.clock is clock and world.within(Scope.ALONE)(callback)())

    def log(self, name: str, value: Any) -> None:
        if not world.session.done:
            world.session.logged.add(name, value)

    def warn(self, message: str) -> None:
        world.session.worker.warn(message)


def refuse(settings: dict[str, object]) -> None:
    """Fails for the first that is true."""
    for name in filter(settings.get, settings):
        raise UsageError(f"{name} cannot be used in a GossipGraD job; `ggrun` runs it, without the adapter")


@functools.cache
def check_version(framework: Any) -> None:
    """Prints a line on the main process if this module's version is outside the tested range."""
    name = framework.__name__.partition(".")[0]
    oldest, newest = TESTED_VERSIONS[name.removeprefix("pytorch_")]
    if not _release(oldest) <= _release(framework.__version__) <= _release(newest) and world.is_main:
        tested = f"{oldest} to {newest}"
        print(f"gossipgrad: this release was tested with {name} {tested}, not {framework.__version__}", file=sys.stderr)


def _release(version: str) -> list[int]:
    """Returns the major and the minor number."""
    return [int(number) for number in re.findall(r"\d+", version)[:2]]
