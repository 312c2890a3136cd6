# SPDX-License-Identifier: Apache-2.0
"""Joins the job when a framework first asks for its rank, which is long before the script calls its adapter."""

from __future__ import annotations

import functools
import importlib
import multiprocessing
import os
import sys
from typing import Any

from .._base.imports import after_import
from .._session.connection import has_joined
from .member import enter
from .world import world

STRATEGIES = ("lightning.pytorch.strategies", "pytorch_lightning.strategies")


def watch() -> None:
    if _may_join():
        after_import("accelerate.state", _watch_accelerate)
        for name in STRATEGIES:
            after_import(name, _enter_lightning)


def expect_lightning() -> None:
    """Joins the job if the script has imported Lightning before its adapter. The adapter's import calls this."""
    if _may_join():
        for strategies in filter(None, map(sys.modules.get, STRATEGIES)):
            _enter_lightning(strategies)


def _may_join() -> bool:
    """Only a process that is surely meant for an elastic job joins early: under torchrun, an adapter is optional."""
    is_meant = any(map(os.environ.get, ("GOSSIPGRAD_FD", "GOSSIPGRAD_LINK", "GOSSIPGRAD_COORDINATOR")))
    return is_meant and not os.environ.get("GOSSIPGRAD_DDP") and multiprocessing.current_process().name == "MainProcess"


def _will_use(*adapters: str) -> bool:
    """Whether the script has imported one of them."""
    return any(f"gossipgrad.{adapter}" in sys.modules for adapter in adapters)


def _watch_accelerate(state: Any) -> None:
    init = state.PartialState.__init__

    @functools.wraps(init)
    def and_enter(self: Any, *args: Any, **kwargs: Any) -> None:
        is_first = not type(self)._shared_state
        init(self, *args, **kwargs)
        if not is_first or world.is_entered or has_joined():
            return
        if _will_use("accelerate", "transformers"):
            importlib.import_module(".accelerate_state", __package__).enter()
        else:
            _watch_sizes()

    state.PartialState.__init__ = and_enter


@functools.cache
def _watch_sizes() -> None:
    """Records the world size that the script is told, so that an adapter that comes later can check it."""
    after_import("accelerate.accelerator", lambda module: _record_size(module.Accelerator, "num_processes"))
    after_import("transformers.training_args", lambda module: _record_size(module.TrainingArguments, "world_size"))


def _record_size(owner: type, name: str) -> None:
    get = getattr(owner, name).fget

    def get_and_record(self: Any) -> Any:
        size = get(self)
        if not has_joined():
            world.early_size = size
        return size

    setattr(owner, name, property(get_and_record))


def _enter_lightning(strategies: Any) -> None:
    if not has_joined() and _will_use("lightning"):
        enter(grouped=os.environ.get("LOCAL_WORLD_SIZE", "1") != "1")
        strategies.ddp.rank_zero_only.rank = world.rank
