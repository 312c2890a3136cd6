# SPDX-License-Identifier: Apache-2.0
"""Shows the job's world to Lightning, whose own barriers, reductions and samplers then span it."""

from __future__ import annotations

import abc
import functools
import itertools
import os
import sys
import traceback
from collections.abc import Callable
from typing import Any

from .._adapter.collectives import init_group_of_one
from .._adapter.member import Member
from .._adapter.world import Scope, world
from .._base.dtensor import is_sharded
from .._base.errors import UsageError
from ._fit_loop import Fit, override
from ._state import averages_of


class Replica(abc.ABC):  # Python changes a class only for one with the same first base
    """Comes before Lightning's class."""

    lightning_module: Any
    parallel_devices: list[Any]
    _layer_sync: Any
    _member: Member
    _pl: Any
    _fit: Fit | None = None
    _plans = False
    _share: tuple[int, int] | None = None  # for which the validation's loaders were made

    global_rank = property(lambda _: world.rank)
    local_rank = property(lambda _: world.session.worker.group.rank)
    node_rank = property(lambda _: world.worker_rank)
    is_global_zero = property(lambda _: world.is_main)
    world_size = property(lambda self: world.planned_size if self._plans and world.spans_job else world.size)
    num_nodes = property(lambda self: max(1, self.world_size // len(self.parallel_devices)), lambda *_: None)
    distributed_sampler_kwargs = property(lambda _: {"num_replicas": world.size, "rank": world.shard})

    @property
    def _base(self) -> Any:
        return super()

    @property
    def _is_single(self) -> bool:
        return len(self.parallel_devices) == 1 and isinstance(self, self._pl.strategies.DDPStrategy)

    def _configure_launcher(self) -> None:
        """The processes run already. Only the Trainer's constructor knows whether the script has asked for more."""
        frames = (frame.f_locals for frame, _ in traceback.walk_stack(sys._getframe()))
        asked = next((names["devices"] for names in frames if names.keys() >= {"devices", "num_nodes"}), 1)
        count = len(asked) if isinstance(asked, list) else int(asked) if str(asked).isdecimal() else 1
        if count > 1 and "LOCAL_WORLD_SIZE" not in os.environ:
            raise UsageError(f"the Trainer asks for {count} devices, but this worker has one: pass --processes {count}")

    def set_world_ranks(self) -> None:
        with world.within(Scope.JOB):
            self._pl.utilities.rank_zero_only.rank = world.rank

    def setup_environment(self) -> None:
        trainer = self.lightning_module.trainer
        if self._is_single:
            init_group_of_one()
        if self._is_single and self._layer_sync:
            self._layer_sync = None
            self._member.warn("sync_batchnorm spans only the processes of a worker, and this one has one")
        with world.within(Scope.WORKER):
            self._base.setup_environment()
        override(trainer._data_connector, "prepare_data", lambda prepare: world.leads_machine and prepare())
        for loop in (
            trainer.fit_loop.epoch_loop.val_loop,
            trainer.validate_loop,
            trainer.test_loop,
            trainer.predict_loop,
        ):
            override(loop, "run", functools.partial(self._evaluate, loop))
        trainer.callbacks[:] = [each for each in trainer.callbacks if not isinstance(each, Fit)]
        if trainer.state.fn == "fit":
            self._fit = type("GossipGradFit", (Fit, self._pl.Callback), {})(trainer, self._member, self._pl)
            trainer.callbacks.insert(0, self._fit)

    def configure_ddp(self) -> None:
        if not self._is_single:
            self._base.configure_ddp()

    def setup_optimizers(self, trainer: Any) -> None:
        self._plans = True
        self._base.setup_optimizers(trainer)
        self._plans = False

    def process_dataloader(self, dataloader: Any) -> Any:
        if self._fit and self._fit.loads_data:
            return self._fit.take_over(dataloader)
        self._share = world.shard, world.size
        return dataloader

    def _evaluate(self, loop: Any, run: Callable[[], Any]) -> Any:
        """A worker that cannot meet the others evaluates everything."""
        trainer = self.lightning_module.trainer
        if trainer.state.fn != "fit":
            return world.evaluate(run, alone=Scope.ALONE)
        with world.within(Scope.JOB if world.unite() else Scope.ALONE):  # its callbacks must not act twice
            is_stale = loop._combined_loader is None or self._share != (world.shard, world.size)
            if any(world.collect("barrier", is_stale)):
                loop._combined_loader = None
            for average in averages_of(trainer) if world.workers > 1 else ():
                for tensor in itertools.filterfalse(is_sharded, average._average_model.state_dict().values()):
                    first = world.collect("average", tensor if world.is_main else None, optional=True)[0]
                    tensor.copy_(tensor if first is None else first)
            return run()

    def lightning_module_state_dict(self) -> Any:
        if not self.lightning_module.trainer.interrupted:
            world.unite()
        return self._base.lightning_module_state_dict()

    def save_checkpoint(self, *args: Any, **kwargs: Any) -> None:
        world.write(lambda: self._base.save_checkpoint(*args, **kwargs))

    def load_checkpoint(self, *args: Any, **kwargs: Any) -> Any:
        with world.within(Scope.WORKER):
            return self._base.load_checkpoint(*args, **kwargs)

    def on_train_end(self) -> None:
        """After the callbacks, one of which may have put averaged weights into the model."""
        if self._fit:
            self._fit.feed.finish(is_final=True)

    def on_exception(self, exception: BaseException) -> None:
        world.session.serve_ending_worker()  # before teardown() moves the model to the CPU
        self._base.on_exception(exception)
