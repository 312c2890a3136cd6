# SPDX-License-Identifier: Apache-2.0
"""An Accelerator's accumulation, saves, trackers and registered objects in a job."""

from __future__ import annotations

import json
import os
import tempfile
from pathlib import Path
from typing import Any

import numpy
import torch
from accelerate import Accelerator

from .._adapter.member import Member, Part, is_storable
from .._adapter.world import Scope, world
from .._base.errors import UsageError
from .._base.wrapping import Original, wrap
from ._loader import AFTER_LOOK, Loader

_POSITION = "gossipgrad.json"  # in the directory of save_state()


def watch_constructor() -> None:
    """Notes whether a script gives its Accelerator a number of batches to accumulate, even if that is 1."""

    def init(inner: Original, accelerator: Any, *args: Any, **kwargs: Any) -> None:
        inner(accelerator, *args, **kwargs)
        names = ("gradient_accumulation_steps", "gradient_accumulation_plugin")
        accelerator.gossipgrad_accumulates = any(map(kwargs.get, names))

    wrap(Accelerator, "__init__", init)


def _after_last_batch(name: str) -> Any:
    """Returns a method that waits for the step's whole gradient, which one batch gives under DDP."""

    def method(self: Replica, *args: Any, **kwargs: Any) -> Any:
        if self.gossipgrad.feed.is_within_ddps_batch:
            return torch.zeros(())
        return getattr(self._base, name)(*args, **kwargs)

    return method


class Replica:
    """Comes before the accelerator's own class."""

    gossipgrad: Loader
    project_configuration: Any
    distributed_type: Any
    gradient_state: Any

    clip_grad_norm_ = _after_last_batch("clip_grad_norm_")
    clip_grad_value_ = _after_last_batch("clip_grad_value_")

    @property
    def _base(self) -> Any:
        return super()

    def _do_sync(self) -> None:
        """Ends an accumulation at the step's last batch. accumulate() calls it."""
        feed = self.gossipgrad.feed
        if not feed.index:
            self._base._do_sync()
            return
        self.gossipgrad.uses_accumulate, self.step = True, feed.index % feed.count
        self.gradient_state._set_sync_gradients(feed.index == feed.count)

    def backward(self, *args: Any, **kwargs: Any) -> None:
        self._base.backward(*args, **kwargs)
        world.note_backward()

    def wait_for_everyone(self) -> None:
        if world.is_shown:
            self.gossipgrad.settle()
        self._base.wait_for_everyone()

    def skip_first_batches(self, dataloader: Any, num_batches: int = 0) -> Any:
        is_ours = isinstance(dataloader, Loader)
        return dataloader.skip(num_batches) if is_ours else self._base.skip_first_batches(dataloader, num_batches)

    def save_state(self, output_dir: Any = None, *args: Any, **kwargs: Any) -> Path:
        """Only the first worker writes. It waits for no other, since a script may call this in its main process."""
        project, feed = self.project_configuration, self.gossipgrad.feed
        if world.is_in_step:
            world.unite()
        if project.automatic_checkpoint_naming:
            # A lost writer, or the run that this one resumes, may have saved beyond this count.
            while (
                feed.is_started
                and (feed.is_disturbed or feed.is_inherited)
                and world.leads
                and os.path.exists(_numbered(project))
            ):
                project.iteration += 1
            output_dir = _numbered(project)
        if not world.leads:
            project.iteration += 1
            return Path(output_dir)
        with world.within(Scope.WORKER):
            directory = Path(self._base.save_state(output_dir, *args, **kwargs))
        if world.is_main:
            step = feed.following if 0 < feed.index == feed.count else max(feed.step, self.gossipgrad.first)
            is_disturbed = self.gossipgrad.miscounts or (feed.is_started and (feed.is_disturbed or feed.is_inherited))
            position = {"step": step, "epoch_steps": feed.epoch_steps, "disturbed": is_disturbed}
            (directory / _POSITION).write_text(json.dumps(position))
        return directory

    def load_state(self, *args: Any, **kwargs: Any) -> Any:
        def note_position(_: object, directory: str) -> None:
            path = Path(directory, _POSITION)
            if self.gossipgrad.has_only_looked and (path.exists() or self.gossipgrad.feed.is_inherited):
                raise UsageError(AFTER_LOOK.format("load_state()"))
            if path.exists() and not self.gossipgrad.feed.is_started:
                saved = json.loads(path.read_text())
                self.gossipgrad.first = saved["step"] * self.gossipgrad.feed.epoch_steps // saved["epoch_steps"]
                self.gossipgrad.miscounts = saved["disturbed"]

        scope = Scope.WORKER if self.distributed_type == "FSDP" else world.scope
        with self._base.register_load_state_pre_hook(note_position), world.within(scope):
            return self._base.load_state(*args, **kwargs)

    def register_for_checkpointing(self, *objects: Any) -> None:
        self._warn_if_late("register_for_checkpointing()")
        self._base.register_for_checkpointing(*objects)

    def register_load_state_pre_hook(self, hook: Any) -> Any:
        self._warn_if_late("register_load_state_pre_hook()")
        return self._base.register_load_state_pre_hook(hook)

    def _warn_if_late(self, call: str) -> None:
        if self.gossipgrad.has_only_looked and not world.session.worker.is_absent:
            world.session.worker.warn(
                AFTER_LOOK.format(call) + ". Otherwise a joining or resumed worker lacks that state"
            )

    def end_training(self) -> None:
        self.gossipgrad.settle(is_final=True)
        self.gossipgrad.feed.finish(is_final=True)
        self._base.end_training()


def _numbered(project: Any) -> str:
    return os.path.join(project.project_dir, "checkpoints", f"checkpoint_{project.iteration}")


class AcceleratorState:
    """Puts into the job's state what save_state() would write."""

    def __init__(self, accelerator: Any, member: Member, tracked: list[Any]) -> None:
        """Call when the loop begins. The job has the `tracked` objects already."""
        self._accelerator, accelerator.step = accelerator, 0
        for item in [*accelerator._custom_objects, *accelerator._schedulers]:
            if not any(each is item or each is getattr(item, "scheduler", None) for each in tracked):
                member.track(Part(type(item).__name__, item.state_dict, item.load_state_dict, item))
        member.track(Part("accelerator", self._records, self._load_records))
        if accelerator._save_model_state_pre_hook and accelerator._load_model_state_pre_hook:
            member.store("save_state hooks", self._run_save_hooks, self._run_load_hooks)
        member.on_succession(self._succeed)

    def _records(self) -> list[Any]:
        started = getattr(self._accelerator, "gossipgrad_trackers", None)
        started = started if is_storable(started) else json.loads(json.dumps(started, default=str))
        return [self._accelerator.project_configuration.iteration, started]

    def _load_records(self, records: list[Any]) -> None:
        self._accelerator.project_configuration.iteration, started = records
        if started:  # the script may start them only in its main process
            vars(self._accelerator).setdefault("gossipgrad_trackers", started)

    def _succeed(self) -> None:
        accelerator = self._accelerator
        if not accelerator.trackers and (started := getattr(accelerator, "gossipgrad_trackers", None)):
            accelerator.init_trackers(*started[0], **started[1])

    def _run_save_hooks(self) -> dict[str, torch.Tensor]:
        accelerator = self._accelerator
        weights = [] if accelerator.distributed_type == "FSDP" else [each.state_dict() for each in accelerator._models]
        with tempfile.TemporaryDirectory() as directory:
            for hook in accelerator._save_model_state_pre_hook.values():
                hook(accelerator._models, weights, directory)
            paths = [path for path in Path(directory).rglob("*") if path.is_file()]
            return {str(p.relative_to(directory)): torch.from_numpy(numpy.fromfile(p, numpy.uint8)) for p in paths}

    def _run_load_hooks(self, files: dict[str, torch.Tensor]) -> None:
        models = [] if self._accelerator.distributed_type == "FSDP" else list(self._accelerator._models)
        with tempfile.TemporaryDirectory() as directory:
            for name, content in files.items():
                path = Path(directory, os.path.normpath(f"/{name}").lstrip("/"))  # never outside
                path.parent.mkdir(parents=True, exist_ok=True)
                content.numpy().tofile(path)
            for hook in self._accelerator._load_model_state_pre_hook.values():
                hook(models, directory)
