# SPDX-License-Identifier: Apache-2.0
"""Makes the processes of a job form one world, or fails the job with the remedy (docs/reference/ggrun-rules.md)."""

from __future__ import annotations

import dataclasses
import functools
import inspect
import multiprocessing.util
import os
import sys
import time
from typing import Any
from urllib.parse import parse_qsl, urlparse

import torch.distributed as dist

from .._base.imports import after_import
from .._base.wrapping import wrap
from .._compression.setting import INDEPENDENT_VARIABLE, WORLD_VARIABLE, is_on
from .._compression.transport.workers import Workers

_TORCHRUN_DEFAULTS = ("PET_NNODES", "PET_NODE_RANK", "PET_MASTER_ADDR", "PET_MASTER_PORT")
_WARM_UP_SECONDS = 60  # A program may train for so long before it makes its process group, without a warning.
_OPT_OUT = f"If they are meant to train separately, set {INDEPENDENT_VARIABLE}=1 in script.env"
_USE_VARIABLES = (
    "Let the workers start the processes (--processes N), and call init_process_group() without a rank, a size or an "
    "address of your own"
)
_USE_CPU = "Without a GPU, pass use_cpu=True to TrainingArguments, or cpu=True to Accelerator; keep LOCAL_RANK set"


@dataclasses.dataclass(frozen=True)
class JobWorld:
    """The processes that the workers have started, as GOSSIPGRAD_WORLD states them."""

    workers: int
    worker_rank: int
    own_processes: int
    processes: int
    host: str
    port: int

    @classmethod
    def parse(cls, text: str) -> JobWorld:
        workers, rank, own, total, host, port = text.split()[:6]
        return cls(int(workers), int(rank), int(own), int(total), host, int(port))


def _is_loopback(host: str) -> bool:
    return host in ("localhost", "::1") or host.startswith("127.")


def _release_children() -> None:
    """Lets the programs that this process starts, such as an inference server, make worlds of their own."""
    for name in (WORLD_VARIABLE, *_TORCHRUN_DEFAULTS):
        os.environ.pop(name, None)


class WorldCheck:
    """Watches one process of a job until it has joined the job's world. It needs no other process."""

    def __init__(self, world: JobWorld, workers: Workers) -> None:
        self._world = world
        self._workers = workers
        # Read now, since a program that spawns processes overwrites RANK.
        self._may_be_first = world.worker_rank == 0 and (world.own_processes == 1 or os.environ.get("RANK") == "0")
        self._has_joined = world.processes == 1
        self._first_lone_step: float | None = None
        self._has_stepped_together = False
        self._has_warned = False

    def install(self) -> None:
        wrap(dist.distributed_c10d, "init_process_group", self._init_process_group)
        dist.init_process_group = dist.distributed_c10d.init_process_group
        # site/sitecustomize.py lists the frameworks' modules too.
        for module, owner, method, around in (
            ("torch.distributed.launcher.api", "elastic_launch", "__init__", self._launch),
            ("accelerate.accelerator", "Accelerator", "prepare_optimizer", self._prepare_optimizer),
            ("lightning.pytorch.trainer.trainer", "Trainer", "fit", self._fit),
            ("pytorch_lightning.trainer.trainer", "Trainer", "fit", self._fit),
            ("lightning.fabric.fabric", "Fabric", "setup", self._set_up_fabric),
        ):
            after_import(module, functools.partial(_wrap_method, owner, method, around))

    def _fail_alone(self, cause: str, remedy: str) -> None:
        self._workers.fail(f"the job's processes would each train alone: {cause}. {remedy}. {_OPT_OUT}")

    def _launch(self, original: Any, launch: Any, /, config: Any, *args: Any, **kwargs: Any) -> None:
        """Gives the job's rendezvous to torchrun, and so to ggrun and `accelerate launch`."""
        world = self._world
        if not self._has_joined:
            if world.own_processes > 1:
                self._workers.fail(
                    f"each of this worker's {world.own_processes} processes starts a launcher. Remove the launcher "
                    "from the command (--processes N -- python train.py), or set --processes 1"
                )
            config.min_nodes = world.workers
            config.max_nodes = world.workers
            config.rdzv_backend = "static"
            config.rdzv_endpoint = f"[{world.host}]:{world.port}" if ":" in world.host else f"{world.host}:{world.port}"
            config.rdzv_configs["rank"] = world.worker_rank
            config.run_id = os.environ.get("TORCHELASTIC_RUN_ID", "none")
            config.max_restarts = 0  # The coordinator restarts all machines together.
            if world.worker_rank == 0:
                config.local_addr = world.host
                print(f"gossipgrad: the launcher forms one world of the job's {world.workers} workers", file=sys.stderr)
        original(launch, config, *args, **kwargs)

    def _init_process_group(self, original: Any, /, *args: Any, **kwargs: Any) -> Any:
        if not self._has_joined:
            self._check_rendezvous(inspect.signature(original).bind(*args, **kwargs).arguments)
        result = original(*args, **kwargs)
        self._note_group()
        return result

    def _check_rendezvous(self, given: dict[str, Any]) -> None:
        """Each separate world has a rank 0, so a second rank 0 shows the mistake before anything waits."""
        url = urlparse(given.get("init_method") or ("env://" if given.get("store") is None else ""))

        def value(name: str) -> int:
            if given.get(name) not in (None, -1):
                return int(given[name])
            return int(dict(parse_qsl(url.query)).get(name) or os.environ.get(name.upper()) or -1)

        host = os.environ.get("MASTER_ADDR", "") if url.scheme == "env" else url.hostname or ""
        has_jobs_port = url.scheme == "env" and os.environ.get("MASTER_PORT") == str(self._world.port)
        if value("world_size") == 1 and not has_jobs_port:
            return  # It may only convert a checkpoint. before_step() sees whether it trains.
        if value("rank") == 0 and not self._may_be_first:
            self._fail_alone("several of them are rank 0, as under mp.spawn for one machine", _USE_VARIABLES)
        if self._world.worker_rank > 0 and _is_loopback(host) and not _is_loopback(self._world.host):
            self._workers.fail(f"the program looks for rank 0 at {host}, not at {self._world.host}. {_USE_VARIABLES}")

    def _note_group(self) -> None:
        if dist.is_initialized() and dist.get_world_size() >= self._world.processes:
            self._has_joined = True
            _release_children()

    def _check_framework(self, name: str, size: int, remedy: str) -> None:
        """A framework may ignore the process group. After a training in that group, it may only fit a probe."""
        if size > 1 or self._world.processes == 1:
            return
        if not self._has_stepped_together:
            self._fail_alone(f"{name} has a world of one", remedy)
        self._workers.warn(f"{name} has a world of one, so it does not average the ranks' gradients. {remedy}")

    def _prepare_optimizer(self, original: Any, accelerator: Any, /, *args: Any, **kwargs: Any) -> Any:
        self._check_framework("Trainer or Accelerate", accelerator.num_processes, _USE_CPU)
        return original(accelerator, *args, **kwargs)

    def _lightning_remedy(self) -> str:
        return f'Give it strategy="ddp", num_nodes={self._world.workers} and devices=N, and submit with --processes N'

    def _fit(self, original: Any, trainer: Any, /, *args: Any, **kwargs: Any) -> Any:
        launcher = trainer.strategy.launcher
        has_ranks = launcher and type(trainer.strategy.cluster_environment).__name__ == "TorchElasticEnvironment"
        if has_ranks and hasattr(launcher, "_start_method") and trainer.num_devices > 1:
            self._workers.fail(f"Lightning would spawn several processes with one rank. {self._lightning_remedy()}")
        if has_ranks and trainer.num_devices * trainer.num_nodes != trainer.world_size:
            self._workers.fail(
                f"Lightning has devices={trainer.num_devices} and num_nodes={trainer.num_nodes}, but the job's world "
                f"size is {trainer.world_size}. {self._lightning_remedy()}"
            )
        self._check_framework("Lightning", trainer.world_size, self._lightning_remedy())
        return original(trainer, *args, **kwargs)

    def _set_up_fabric(self, original: Any, fabric: Any, /, *args: Any, **kwargs: Any) -> Any:
        if len(args) > 1:  # It has an optimizer.
            self._check_framework("Fabric", fabric.world_size, self._lightning_remedy())
        return original(fabric, *args, **kwargs)

    def before_step(self) -> None:
        """A loop without a process group only gets a warning: it may be a sweep by RANK, or prepare a later program."""
        if not self._has_joined:
            self._note_group()
        if self._has_joined:
            self._has_stepped_together = True
            return
        if dist.is_initialized():
            sizes = f"{dist.get_world_size()} of the {self._world.processes}"
            self._fail_alone(f"the program's process group has only {sizes}", _USE_VARIABLES)
        if self._first_lone_step is None:
            self._first_lone_step = time.monotonic()
            multiprocessing.util.Finalize(None, self.close, exitpriority=0)  # A forked child skips atexit.
        elif time.monotonic() > self._first_lone_step + _WARM_UP_SECONDS:
            self._warn_if_alone()

    def close(self) -> None:
        """Call this at the program's end."""
        self._warn_if_alone()
        self._workers.send_warnings(is_exiting=True)

    def _warn_if_alone(self) -> None:
        if self._first_lone_step is not None and not self._has_joined and not self._has_warned:
            self._has_warned = True
            self._workers.warn(
                f"a program trains without a process group, so the job's {self._world.processes} processes each train "
                f"alone. Call init_process_group(), and wrap the model in DistributedDataParallel. {_OPT_OUT}"
            )
            self._workers.send_warnings()


def _wrap_method(owner: str, method: str, around: Any, module: Any) -> None:
    wrap(getattr(module, owner), method, around)


def install(workers: Workers) -> WorldCheck | None:
    """Returns the check of this process, or None if it is free to make any world."""
    if is_on(INDEPENDENT_VARIABLE):
        _release_children()
    if WORLD_VARIABLE not in os.environ:
        return None
    check = WorldCheck(JobWorld.parse(os.environ[WORLD_VARIABLE]), workers)
    check.install()
    return check
