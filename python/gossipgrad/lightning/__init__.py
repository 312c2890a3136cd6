# SPDX-License-Identifier: Apache-2.0
"""Lightning's Trainer as a worker of a job. The manual is docs/frameworks.md.

Trainer(strategy=gossipgrad.lightning.Strategy()).fit(model)
"""

import importlib
import importlib.util
import os
import sys
import traceback
from types import ModuleType
from typing import Any, Optional

import torch

from .._adapter import early
from .._adapter.member import Member, check_version, enter, refuse, runs_alone
from .._adapter.world import world
from .._base.device import select_device
from .._base.errors import UsageError, VersionError
from .._base.imports import after_import
from ._strategy import Replica

__all__ = ["Strategy"]

_PACKAGES = {"lightning": "lightning.pytorch", "pytorch_lightning": "pytorch_lightning"}  # their classes do not mix


class Strategy:
    """Makes a Lightning Trainer a worker of the job. A script that runs alone gets `inner`, or Lightning's own choice.

    Args:
        inner: Serves the processes of one worker: a DDPStrategy, which is the default, or a ModelParallelStrategy.
        pace: As for job.track(), for the module's schedulers.
        reduction: As for job.loader(): whether a batch's loss is the "mean" or the "sum" of its samples' losses.
        **options: The keyword arguments of gossipgrad.join(), such as `adam_correction`.

    Raises:
        UsageError: `inner` is of another kind, or an option has a wrong value.
        LaunchError: As for gossipgrad.join(), like VersionError and JobError.
    """

    def __new__(
        cls, inner: Any = None, *, pace: Optional[bool] = None, reduction: Optional[str] = None, **options: Any
    ) -> Any:
        member = Member(pace, options, reduction)
        if runs_alone():
            return inner or "auto"
        pl, processes = _package(), int(os.environ.get("LOCAL_WORLD_SIZE") or 1)
        enter(grouped=processes > 1)
        strategies = pl.strategies
        if not hasattr(strategies, "ModelParallelStrategy"):
            raise VersionError(f"Lightning {pl.__version__} is too old: install 'gossipgrad[lightning]'")
        check_version(pl)
        if not isinstance(inner, (type(None), strategies.DDPStrategy, strategies.ModelParallelStrategy)):
            raise UsageError(f"Strategy() takes a DDPStrategy or a ModelParallelStrategy, not a {type(inner).__name__}")
        refuse({"DeepSpeed": isinstance(inner, strategies.DeepSpeedStrategy)})
        inner, device = inner or strategies.DDPStrategy(), select_device()
        world.session.device = device
        is_own = device.type != "cuda" or processes == 1
        inner.parallel_devices = [device if is_own else torch.device("cuda", i) for i in range(processes)]
        environments = importlib.import_module(".plugins.environments", pl.__name__)
        inner.cluster_environment = environments.TorchElasticEnvironment()  # also under Slurm
        inner.__class__ = type("GossipGradStrategy", (Replica, type(inner)), {"_member": member, "_pl": pl})
        return inner


def _package() -> Any:
    """The one that the calling code uses."""
    for frame, _ in traceback.walk_stack(sys._getframe()):
        for value in list(frame.f_globals.values()):
            origin = value.__name__ if isinstance(value, ModuleType) else isinstance(value, type) and value.__module__
            if name := _PACKAGES.get(str(origin).partition(".")[0]):
                return importlib.import_module(name)
    found = [*filter(sys.modules.get, _PACKAGES), *filter(importlib.util.find_spec, _PACKAGES), "lightning"]
    return importlib.import_module(_PACKAGES[found[0]])


for _name in _PACKAGES.values():  # LightningCLI takes only subclasses
    after_import(f"{_name}.strategies.strategy", lambda module: module.Strategy.register(Strategy))
early.expect_lightning()
