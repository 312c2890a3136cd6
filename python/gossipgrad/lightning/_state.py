# SPDX-License-Identifier: Apache-2.0
"""Puts into the job's state what Lightning would put into its own checkpoint."""

from __future__ import annotations

import contextlib
import csv
import functools
import warnings
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import torch

from .._adapter.member import Member, Opaque, Part, is_storable
from .._adapter.world import world

_LIVE = "gossipgrad.live"  # with a name, stands for that tensor of the model


def averages_of(trainer: Any) -> list[Any]:
    """Its WeightAveraging callbacks, whose average takes the model's place in a validation and at the end."""
    return [
        each for each in trainer.callbacks if getattr(each, "_average_model", None) and hasattr(each, "should_update")
    ]


class TrainerState:
    def __init__(self, trainer: Any, member: Member, pl: Any) -> None:
        self._trainer, self._module, self._member, self._pl = trainer, trainer.lightning_module, member, pl
        self._frozen: list[str] | None = None  # while the job takes over the model

    @contextlib.contextmanager
    def handed_over(self) -> Iterator[None]:
        """The job begins inside the block."""
        trainer, module, member, pl = self._trainer, self._module, self._member, self._pl
        schedulers = [each.scheduler for each in trainer.lr_scheduler_configs]
        scaler = getattr(trainer.precision_plugin, "scaler", None)
        member.adopt(
            module, trainer.optimizers, [Opaque(list, self._load_by_position), *schedulers, scaler], schedulers
        )
        for owner in filter(None, [*trainer.callbacks, trainer.datamodule]):
            if type(owner).state_dict not in (pl.Callback.state_dict, pl.LightningDataModule.state_dict):
                member.track(Part(type(owner).__name__, owner.state_dict, functools.partial(self._load, owner)))
        member.track(Part("loggers", self._versions, self._load_versions))
        if self._hooked():
            member.store("on_save_checkpoint", self._run_save_hooks, self._run_load_hooks)
        member.cover(*(each._average_model for each in averages_of(trainer)))
        member.on_succession(self._continue_logs)
        # The job exchanges what is trainable at its start, and this callback unfreezes more later.
        if any(isinstance(each, pl.callbacks.BaseFinetuning) for each in trainer.callbacks):
            member.track(Part("frozen", self._frozen_names, self._freeze))
            frozen = self._frozen_names()
            self._freeze([])
            self._frozen = frozen
        yield
        if self._frozen is not None:
            frozen, self._frozen = self._frozen, None
            self._freeze(frozen)

    def _frozen_names(self) -> list[str]:
        return self._frozen or [name for name, weight in self._module.named_parameters() if not weight.requires_grad]

    def _freeze(self, names: list[str]) -> None:
        self._frozen = None
        for name, weight in self._module.named_parameters():
            weight.requires_grad_(weight.is_floating_point() and name not in names)

    def _load(self, owner: Any, state: dict[str, Any]) -> None:
        if isinstance(owner, self._pl.callbacks.ModelCheckpoint):  # a joining worker's logger has the next version
            owner.dirpath = state["dirpath"]
        if state:
            owner.load_state_dict(state)

    def _load_by_position(self, states: list[Any]) -> None:
        """As earlier releases have stored the callbacks."""
        for callback, state in zip(self._trainer.callbacks, states):
            self._load(callback, state)

    def _hooked(self) -> list[tuple[Any, tuple[Any, ...]]]:
        """Those that read from a checkpoint, each with the first arguments of its hooks."""
        unchanged = (self._pl.Callback.on_load_checkpoint, self._pl.LightningModule.on_load_checkpoint)
        owners = [*((each, (self._trainer, self._module)) for each in self._trainer.callbacks), (self._module, ())]
        return [(owner, first) for owner, first in owners if type(owner).on_load_checkpoint not in unchanged]

    def _common(self) -> dict[str, Any]:
        """The entries that the job stores anyway, which hooks may read."""
        trainer = self._trainer
        return {
            "pytorch-lightning_version": self._pl.__version__,
            "loops": trainer._checkpoint_connector._get_loops_state_dict(),
            "callbacks": {each.state_key: each.state_dict() for each in trainer.callbacks},
            "optimizer_states": [torch.optim.Optimizer.state_dict(each) for each in trainer.optimizers],
            "lr_schedulers": [each.scheduler.state_dict() for each in trainer.lr_scheduler_configs],
            "hyper_parameters": dict(self._module.hparams),
        }

    def _run_save_hooks(self) -> dict[str, Any]:
        trainer, common, weights = self._trainer, self._common(), self._module.state_dict()
        live = {id(tensor): (_LIVE, name) for name, tensor in weights.items()}
        place = {"epoch": trainer.current_epoch, "global_step": trainer.global_step}
        checkpoint, kept = {**common, **place, "state_dict": weights.copy()}, {}
        for owner, first in self._hooked():
            owner.on_save_checkpoint(*first, checkpoint)
        for key in (key for key in checkpoint if key not in common):
            value = checkpoint[key]
            kept[key] = {k: live.get(id(v), v) for k, v in value.items()} if isinstance(value, dict) else value
            if not is_storable(kept[key]):
                self._member.warn(
                    f"on_save_checkpoint() adds {key!r}, which needs pickle, so a joining or resumed worker gets "
                    "nothing from those hooks. Store tensors, numbers, strings and plain containers"
                )
                return {}
        return kept

    def _run_load_hooks(self, kept: dict[str, Any]) -> None:
        weights = self._module.state_dict()
        for value in (value for value in kept.values() if isinstance(value, dict)):
            value.update(
                {k: weights[v[1]] for k, v in value.items() if type(v) is tuple and str(v[:1]) == str((_LIVE,))}
            )
        checkpoint = {**self._common(), **kept}
        for owner, first in sorted(self._hooked(), key=lambda each: each[0] is not self._module):
            owner.on_load_checkpoint(*first, checkpoint)

    def _versions(self) -> list[Any]:
        return [vars(logger).get("_version") for logger in self._trainer.loggers]

    def _load_versions(self, versions: list[Any]) -> None:
        for logger, version in zip(self._trainer.loggers, () if world.is_main else versions):
            if version is not None:
                logger._version = version

    def _continue_logs(self) -> None:
        """A CSVLogger would delete what the lost writer has logged."""
        self._trainer.strategy.set_world_ranks()
        for logger in (each for each in self._trainer.loggers if isinstance(each, self._pl.loggers.CSVLogger)):
            path = Path(logger.log_dir, "metrics.csv")
            if path.exists() and (text := path.read_text()):
                with warnings.catch_warnings():
                    warnings.simplefilter("ignore")
                    logger.experiment.metrics_keys = next(csv.reader(text.splitlines()))
                path.write_text(text)
