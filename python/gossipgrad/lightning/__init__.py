# SPDX-License-Identifier: Apache-2.0
"""Lightning's Trainer as a worker of a job. The manual is docs/frameworks.md.

Trainer(strategy=gossipgrad.lightning.Strategy()).fit(model)
"""

from __future__ import annotations

import abc
import csv
import importlib
import os
import warnings
from pathlib import Path
from typing import Any

import torch

from .._adapter.member import Member, refuse
from .._base import safetensors
from .._base.device import select_device
from .._base.errors import Error, UsageError
from ._fit_loop import Fit, pl

__all__ = ["Strategy"]


def Strategy(inner: Any = None, *, pace: bool | None = None, **options: Any) -> Any:
    """Makes a Lightning Trainer a worker of the job. It joins in fit(), which raises as gossipgrad.join() does.

    Args:
        inner: Serves the processes of one worker: a DDPStrategy, which is the default, or a ModelParallelStrategy.
        pace: As for job.track(), for the module's schedulers.
        **options: The keyword arguments of gossipgrad.join(), such as `adam_correction`.

    Returns:
        A strategy for `Trainer(strategy=)`. A script that runs alone gets `inner`, or Lightning's own choice.

    Raises:
        UsageError: `inner` is of another kind, or an option has a wrong value.
    """
    member = Member(pace, options)
    if member.runs_alone():
        return inner or "auto"
    strategies, processes = pl.strategies, int(os.environ.get("LOCAL_WORLD_SIZE") or 1)
    if not isinstance(inner, (type(None), strategies.DDPStrategy, strategies.ModelParallelStrategy)):
        raise UsageError(f"Strategy() takes a DDPStrategy or a ModelParallelStrategy, not a {type(inner).__name__}")
    refuse({"DeepSpeed": isinstance(inner, strategies.DeepSpeedStrategy)})
    device = select_device()
    if processes == 1 and not isinstance(inner, strategies.ModelParallelStrategy):
        inner = strategies.SingleDeviceStrategy(device)
    else:
        inner = inner or strategies.DDPStrategy()
        inner.parallel_devices = [device if device.type == "cpu" else torch.device("cuda", i) for i in range(processes)]
        environments = importlib.import_module(".plugins.environments", pl.__name__)
        inner.cluster_environment = environments.TorchElasticEnvironment()  # also under Slurm
    inner.__class__ = type("GossipGradStrategy", (_Replica, type(inner)), {"_unconnected": member})
    return inner


def _continue_file(logger: Any) -> None:
    """A CSVLogger would delete what the lost writer has logged."""
    path = Path(logger.log_dir, "metrics.csv")
    if path.exists() and (text := path.read_text()):
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            logger.experiment.metrics_keys = next(csv.reader(text.splitlines()))
        path.write_text(text)


class _Replica(abc.ABC):  # Python changes a class only for one with the same first base
    """Comes before Lightning's class, whose barriers and reductions span the processes of this worker."""

    lightning_module: Any
    _member: Member | None = None
    _fit: Fit | None = None
    _unconnected: Member

    @property
    def _base(self) -> Any:
        return super()

    @property
    def is_global_zero(self) -> bool:
        return bool(self._base.is_global_zero) and (self._member is None or self._member.status.leads)

    def setup_environment(self) -> None:
        self._base.setup_environment()
        self._member = self._member or self._unconnected.connect()
        self.follow_writer()

    def follow_writer(self) -> None:
        succeeds = self.is_global_zero and pl.utilities.rank_zero_only.rank and self._fit
        pl.utilities.rank_zero_only.rank = int(not self.is_global_zero)
        for logger in self.lightning_module.trainer.loggers if succeeds else ():
            if isinstance(logger, pl.loggers.CSVLogger):
                _continue_file(logger)

    def setup_optimizers(self, trainer: Any) -> None:
        if self._member is None or self._fit is not None:
            raise UsageError("a job is one call of fit(), without Tuner: start a job for each")
        self._fit = Fit(trainer, self._member)
        self._fit.plan()  # before configure_optimizers() asks for estimated_stepping_batches
        self._base.setup_optimizers(trainer)

    def process_dataloader(self, dataloader: Any) -> Any:
        return self._fit.take_over(dataloader) if self._fit and self._fit.plans else dataloader

    def broadcast(self, obj: Any, src: int = 0) -> Any:
        return self._first_value(self._base.broadcast(obj, src))

    def reduce_boolean_decision(self, decision: bool, all: bool = True) -> bool:
        return bool(self._first_value(bool(self._base.reduce_boolean_decision(decision, all))))

    def _first_value(self, value: Any) -> Any:
        if self._member is None:
            return value
        try:
            safetensors.pack(value, "", {})
            offered = [value]
        except Error:
            offered = []
        first = self._member.first_value(offered)
        self.follow_writer()
        return value if not first else first[0].to(value.device) if isinstance(value, torch.Tensor) else first[0]

    def save_checkpoint(self, *args: Any, **kwargs: Any) -> None:
        if self._member is None or self._member.status.leads:
            self._base.save_checkpoint(*args, **kwargs)
