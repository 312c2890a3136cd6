# SPDX-License-Identifier: Apache-2.0
"""Joins the job when a framework first asks for its rank, which is long before the script calls its adapter."""

from __future__ import annotations

import functools
import importlib
import linecache
import multiprocessing
import os
import re
import sys
import traceback
from typing import Any

from .._base.device import select_device
from .._base.imports import after_import
from .._session.connection import has_joined, runs_alone
from .member import enter
from .world import world

_STRATEGIES = ("lightning.pytorch.strategies", "pytorch_lightning.strategies")


def watch() -> None:
    for name in _STRATEGIES:
        after_import(name, _register_strategy)
    # Only a process that is surely meant for an elastic job joins early: under torchrun, an adapter may be optional.
    is_meant = any(map(os.environ.get, ("GOSSIPGRAD_FD", "GOSSIPGRAD_LINK", "GOSSIPGRAD_COORDINATOR")))
    if is_meant and not os.environ.get("GOSSIPGRAD_DDP") and multiprocessing.current_process().name == "MainProcess":
        after_import("accelerate.state", _watch_accelerate)
        for name in _STRATEGIES:
            after_import(name, _enter_lightning)


def _will_use(*adapters: str) -> bool:
    """Whether the script has imported one of them, or one of the files that are running names it."""
    if any(f"gossipgrad.{adapter}" in sys.modules for adapter in adapters):
        return True
    frames = [frame for frame, _ in traceback.walk_stack(sys._getframe())]
    files = {f.f_code.co_filename for f in frames if f.f_globals.get("__name__", "").partition(".")[0] != "gossipgrad"}
    text = "".join(line.partition("#")[0] for file in files for line in linecache.getlines(file))
    names = "|".join(["gossipgrad", *re.findall(r"import gossipgrad as (\w+)", text)])
    return bool(re.search(rf"\b({names})\.({'|'.join(adapters)})\b", text))


def _watch_accelerate(state: Any) -> None:
    init = state.PartialState.__init__

    @functools.wraps(init)
    def and_enter(self: Any, *args: Any, **kwargs: Any) -> None:
        is_first = not type(self)._shared_state
        init(self, *args, **kwargs)
        if is_first and not world.is_entered and not has_joined() and _will_use("accelerate", "transformers"):
            importlib.import_module(".accelerate_state", __package__).enter()

    state.PartialState.__init__ = and_enter


def _enter_lightning(strategies: Any) -> None:
    if not has_joined() and _will_use("lightning"):
        enter(grouped=os.environ.get("LOCAL_WORLD_SIZE", "1") != "1")
        strategies.ddp.rank_zero_only.rank = world.rank


def _register_strategy(strategies: Any) -> None:
    """LightningCLI passes the name of a class on as a string, which the Trainer puts into lower case."""

    def make() -> Any:
        adapter = importlib.import_module("gossipgrad.lightning")
        return strategies.SingleDeviceStrategy(select_device()) if runs_alone() else adapter.Strategy()

    for name in ("gossipgrad", "gossipgrad.lightning.strategy"):
        strategies.StrategyRegistry.register(name, make, "A worker of a GossipGraD job", override=True)
