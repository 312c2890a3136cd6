# SPDX-License-Identifier: Apache-2.0
"""The one training script: the model of examples/pytorch/gpt.py under each library. runs.py starts it.

    train.py train|evaluate|lighthouse|rendezvous DIRECTORY

DIRECTORY has recipe.json. A worker appends a line of JSON to SLOT.events for each batch that counts, and writes
SLOT.weights and SLOT.done at its end. Times are CLOCK_MONOTONIC, which all processes of a machine share.
"""

import contextlib
import datetime
import json
import math
import os
import random
import signal
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import gpt  # type: ignore[import-not-found]  # runs.py puts examples/pytorch on the path
import torch
import torch.distributed as dist
from recipe import Recipe
from torch import Tensor, nn
from torch.distributed.algorithms.ddp_comm_hooks.default_hooks import fp16_compress_hook, fp16_compress_wrapper
from torch.distributed.algorithms.ddp_comm_hooks.powerSGD_hook import PowerSGDState, powerSGD_hook

import gossipgrad

TIMEOUT = datetime.timedelta(seconds=120)
ELASTIC_TIMEOUT = datetime.timedelta(seconds=10)  # What a loss costs while the workers meet.
MAX_NORM = 1.0
VALIDATION_ROWS = 512
LEASE_MS = 3000  # gg-coordinator's default; torchft's own is 5000


def publish(path: Path, value: object) -> None:
    """Readers see the whole file or none."""
    draft = path.with_name(path.name + ".part")
    draft.write_text(json.dumps(value))
    draft.replace(path)


def sleep_until(moment: float) -> None:
    time.sleep(max(0, moment - time.monotonic()))


class Trainer:
    """Trains without any exchange. Each library overrides what it does differently."""

    def __init__(self, recipe: Recipe, directory: Path, slot: int) -> None:
        self.recipe, self.directory, self.slot = recipe, directory, slot
        torch.manual_seed(recipe.seed)
        self.model = gpt.GPT(recipe.width)
        self.wrapped: nn.Module = self.model
        self.optimizer = torch.optim.AdamW(self.model.parameters(), betas=(0.9, 0.95), weight_decay=0.1, foreach=True)
        rows, _ = gpt.read(Path(recipe.text))
        self.rows = gpt.draw(rows, recipe.steps * recipe.global_batch, recipe.seed)
        self.step = 0  # the one in progress
        self.progress = self.until = self.gpu_done = 0.0
        if recipe.pads_batches:  # This gradient is the last of a backward pass.
            self.model.tokens.weight.register_hook(lambda _: sleep_until(self.gpu_done))

    def join(self) -> None:
        """Meets the other workers."""
        (self.directory / f"{self.slot}.ready").touch()
        deadline = time.monotonic() + TIMEOUT.total_seconds()
        slots = range(self.recipe.workers)
        while missing := [slot for slot in slots if not (self.directory / f"{slot}.ready").exists()]:
            if time.monotonic() > deadline:
                raise TimeoutError(f"workers {missing} did not start")
            time.sleep(0.02)

    def batches(self) -> Iterator[Tensor]:
        """Sample numbers, in the order of DistributedSampler and of job.loader without shuffling."""
        while self.step < self.recipe.steps:
            self.progress = self.step / self.recipe.steps
            yield self.step * self.recipe.global_batch + self.own_part()
            self.advance()

    def own_part(self) -> Tensor:
        """Returns this worker's positions in a global batch."""
        return torch.arange(self.slot, self.recipe.global_batch, self.recipe.workers)

    def advance(self) -> None:
        self.step += 1

    def set_learning_rate(self) -> None:
        self.optimizer.param_groups[0]["lr"] = self.recipe.learning_rate * gpt.schedule(self.progress)

    def gpu_seconds(self, samples: int) -> float:
        recipe, variance = self.recipe, math.log1p(self.recipe.gpu_variation**2)
        noise = random.Random(f"{recipe.seed} {self.slot} {self.step}").lognormvariate(-variance / 2, variance**0.5)
        return recipe.gpu_seconds * samples / recipe.batch / recipe.speed(self.slot) * noise

    def loss(self, samples: Tensor) -> Tensor:
        loss: Tensor = self.wrapped(self.rows[samples])
        return loss

    def backward(self, samples: Tensor) -> None:
        self.gpu_done = time.monotonic() + self.gpu_seconds(len(samples))
        loss = self.loss(samples)
        if not self.recipe.pads_batches:
            time.sleep(self.gpu_seconds(len(samples)))
        if not self.recipe.hides_traffic:
            sleep_until(self.until)
        loss.backward()  # type: ignore[no-untyped-call]

    def update(self) -> None:
        self.set_learning_rate()
        nn.utils.clip_grad_norm_(self.model.parameters(), MAX_NORM)
        self.optimizer.step()

    def train(self, samples: Tensor) -> bool:
        """One step. Returns whether the samples went into the model."""
        self.until = time.monotonic() + self.recipe.min_step_seconds
        self.optimizer.zero_grad()
        self.backward(samples)
        self.update()
        sleep_until(self.until)
        return True

    def finish(self) -> None:
        """Leaves the other workers."""


class GossipGrad(Trainer):
    def join(self) -> None:
        self.job = gossipgrad.join(self.model, self.optimizer)

    def batches(self) -> Iterator[Tensor]:
        numbers: Any = range(len(self.rows))
        global_batch = self.recipe.global_batch if self.recipe.accumulates else None
        self.loader = self.job.loader(numbers, batch_size=self.recipe.batch, global_batch=global_batch, shuffle=False)
        for _ in self.job.epochs():
            for samples in self.loader:
                self.step, self.progress = self.job.step, self.job.progress
                yield samples

    def loss(self, samples: Tensor) -> Tensor:
        return super().loss(samples) / self.loader.batches_in_step

    def train(self, samples: Tensor) -> bool:
        if not self.recipe.accumulates:
            return super().train(samples)
        self.backward(samples)
        if self.loader.is_last_of_step:
            self.update()
            self.optimizer.zero_grad()
        return True

    def finish(self) -> None:
        self.job.finish()


class Ddp(Trainer):
    """A fixed process group. After a kill, the harness starts all workers again, and they load the checkpoint."""

    def join(self) -> None:
        self.checkpoint = self.directory / "checkpoint.pt"
        saved = torch.load(self.checkpoint) if self.checkpoint.exists() else None
        if saved:
            self.model.load_state_dict(saved["model"])
            self.optimizer.load_state_dict(saved["optimizer"])
            self.step = saved["step"]
        self.form_group()
        # One bucket for PowerSGD: over gloo, the chained collectives of several would overtake each other.
        cap = 1000 if self.recipe.library == "powersgd" else None
        # Its links are too slow for the first broadcast, and the seed gives all the same weights.
        self.wrapped = ddp = nn.parallel.DistributedDataParallel(
            self.model, init_sync=cap is None, bucket_cap_mb=cap, gradient_as_bucket_view=True
        )
        if self.recipe.library.endswith("-fp16"):
            ddp.register_comm_hook(None, fp16_compress_hook)
        if self.recipe.library == "powersgd":
            state = PowerSGDState(None, self.recipe.rank, start_powerSGD_iter=2, orthogonalization_epsilon=1e-6)
            ddp.register_comm_hook(state, fp16_compress_wrapper(powerSGD_hook))

    def form_group(self) -> None:
        store = f"file://{self.directory}/store-{os.environ['BENCH_ATTEMPT']}"
        if dist.is_torchelastic_launched():
            store = "env://"
        dist.init_process_group("gloo", store, TIMEOUT, self.recipe.workers, self.slot)

    def advance(self) -> None:
        self.step += 1
        if dist.get_rank() == 0 and self.recipe.checkpoint_steps and self.step % self.recipe.checkpoint_steps == 0:
            state = {"model": self.model.state_dict(), "optimizer": self.optimizer.state_dict(), "step": self.step}
            torch.save(state, self.directory / "checkpoint.part")
            (self.directory / "checkpoint.part").replace(self.checkpoint)

    def finish(self) -> None:
        dist.barrier()
        dist.destroy_process_group()


class ElasticDdp(Ddp):
    """DDP under an elastic torchrun, which restarts all workers at each change. They keep the global batch."""

    def form_group(self) -> None:
        if int(os.environ["WORLD_SIZE"]) == self.recipe.workers:
            (self.directory / "complete").touch()
        elif not (self.directory / "complete").exists():
            time.sleep(TIMEOUT.total_seconds())  # The late machines make torchrun start this one again.
            raise TimeoutError("torchrun has not started all workers")
        if os.environ["RANK"] == "0":
            (self.directory / f"{os.getpid()}.start").touch()
        dist.init_process_group("gloo", "env://", ELASTIC_TIMEOUT)
        slots = [0] * dist.get_world_size()
        dist.all_gather_object(slots, self.slot)
        speeds, self.counts = [self.recipe.speed(slot) for slot in slots], [0] * len(slots)
        for _ in range(self.recipe.global_batch):
            _, rank = min((self.load(self.counts[rank] + 1, speed), rank) for rank, speed in enumerate(speeds))
            self.counts[rank] += 1

    def load(self, samples: int, speed: float) -> tuple[float, ...]:
        """Each sample goes to the worker whose load it leaves lowest. So here the fastest take the remainder."""
        return samples, -speed

    def own_part(self) -> Tensor:
        return torch.arange(self.counts[dist.get_rank()]) + sum(self.counts[: dist.get_rank()])

    def loss(self, samples: Tensor) -> Tensor:
        return super().loss(samples) * (len(samples) * len(self.counts) / self.recipe.global_batch)


class BalancedDdp(ElasticDdp):
    """Knows the speed of every machine, and divides the global batch by it at each start."""

    def load(self, samples: int, speed: float) -> tuple[float, ...]:
        return (samples / speed,)


class Torchft(Trainer):
    """Fault-tolerant DDP, with each worker as a replica group. A step that does not commit repeats its batch."""

    def join(self) -> None:
        import torchft
        from torchft.checkpointing.pg_transport import PGTransport

        address = os.environ["BENCH_ADDRESS"]
        self.store = dist.TCPStore(address, 0, is_master=True, wait_for_workers=False)  # type: ignore[attr-defined]
        group = torchft.ProcessGroupGloo(timeout=datetime.timedelta(seconds=5))  # as in torchft's train_ddp.py
        super().join()
        self.manager = torchft.Manager(
            pg=group,
            load_state_dict=self.load_state,
            state_dict=lambda: {"model": self.model.state_dict(), "optimizer": self.optimizer.state_dict()},
            min_replica_size=1 if self.recipe.elastic else self.recipe.workers - 1,
            rank=0,
            world_size=1,
            store_addr=address,
            store_port=self.store.port,
            lighthouse_addr=json.loads((self.directory / "lighthouse.json").read_text()),
            replica_id=f"worker{self.slot}",
            hostname=address,
            # The default transport advertises the host name, which the other namespaces cannot resolve.
            checkpoint_transport=PGTransport(group, TIMEOUT, torch.device("cpu")),
            init_sync=False,  # the seed gives all the same weights
        )
        # torchft 0.2.0's DDP wrapper raises in the survivors when a kill breaks an all-reduce over gloo. So this class
        # calls Manager.allreduce itself, on the one bucket that the wrapper would have.
        parameters = list(self.model.parameters())
        sizes = [parameter.numel() for parameter in parameters]
        self.bucket = torch.zeros(sum(sizes))
        for parameter, part in zip(parameters, self.bucket.split_with_sizes(sizes), strict=True):
            parameter.grad = part.view_as(parameter)
        if os.environ["BENCH_ATTEMPT"] == "0":
            time.sleep(1)  # so that the lighthouse has heard of all before the first quorum

    def load_state(self, state: dict[str, Any]) -> None:
        self.model.load_state_dict(state["model"])
        self.optimizer.load_state_dict(state["optimizer"])

    def own_part(self) -> Tensor:
        """An elastic job divides the global batch among the last step's workers, and drops the remainder."""
        workers: int = self.manager.num_participants() if self.recipe.elastic else 0
        if not workers:
            return super().own_part()
        count = self.recipe.global_batch // workers
        rank: int = self.manager.participating_rank() or 0
        return torch.arange(rank * count, (rank + 1) * count)

    def train(self, samples: Tensor) -> bool:
        self.manager.start_quorum()
        self.bucket.zero_()
        self.backward(samples)
        self.manager.allreduce(self.bucket).wait()
        if not self.manager.should_commit():
            return False
        self.progress = (self.manager.current_step() - 1) / self.recipe.steps  # it jumps when a worker recovers
        self.update()
        return bool(self.manager.is_participating())

    def advance(self) -> None:
        self.step = self.manager.current_step()

    def finish(self) -> None:
        self.manager.shutdown(wait=False)


@contextlib.contextmanager
def diloco(
    model: nn.Module,
    optimizer: torch.optim.Optimizer,
    directory: Path,
    slot: int,
    settings: tuple[int, int, float, float],
) -> Iterator[None]:
    import torchft
    from torchft.local_sgd import DiLoCo

    address = os.environ["BENCH_ADDRESS"]
    store = dist.TCPStore(address, 0, is_master=True, wait_for_workers=False)  # type: ignore[attr-defined]
    manager = torchft.Manager(
        pg=torchft.ProcessGroupGloo(timeout=TIMEOUT),
        load_state_dict=model.load_state_dict,
        state_dict=model.state_dict,
        min_replica_size=2,
        use_async_quorum=False,
        rank=0,
        world_size=1,
        store_addr=address,
        store_port=store.port,
        lighthouse_addr=json.loads((directory / "lighthouse.json").read_text()),
        replica_id=f"worker{slot}",
        hostname=address,
        init_sync=False,
    )
    fragments = [nn.ParameterList(list(model.parameters())[first::2]) for first in range(2)]
    period, delay, rate, momentum = settings
    outer = [
        torch.optim.SGD(fragment.parameters(), rate, momentum=momentum, nesterov=momentum > 0) for fragment in fragments
    ]
    with DiLoCo(manager, fragments, optimizer, outer, period, pin_memory=False, fragment_sync_delay=delay):
        yield
    manager.shutdown()


class Diloco(Trainer):
    def join(self) -> None:
        self.stack = contextlib.ExitStack()
        self.stack.enter_context(diloco(self.model, self.optimizer, self.directory, self.slot, self.recipe.diloco))
        super().join()

    def finish(self) -> None:
        self.stack.close()


TRAINERS: dict[str, type[Trainer]] = {
    "none": Trainer,
    "gossipgrad": GossipGrad,
    "ddp": Ddp,
    "ddp-fp16": Ddp,
    "elastic-fp16": ElasticDdp,
    "elastic-balanced-fp16": BalancedDdp,
    "ggrun": Ddp,
    "powersgd": Ddp,
    "torchft": Torchft,
    "torchft-diloco": Diloco,
}


def train(recipe: Recipe, directory: Path) -> None:
    slot = int(os.environ["GOSSIPGRAD_LOCAL_RANK"])
    trainer = TRAINERS[recipe.library](recipe, directory, slot)
    trainer.join()
    with open(directory / f"{slot}.events", "a", buffering=1) as events:
        for samples in trainer.batches():
            began = time.monotonic()
            if trainer.train(samples):
                event = {"at": time.monotonic(), "step": trainer.step, "samples": samples.tolist(), "pid": os.getpid()}
                event["began"] = began
                events.write(json.dumps(event) + "\n")
    trainer.finish()
    end = time.monotonic()
    torch.save(nn.utils.parameters_to_vector(trainer.model.parameters()).detach(), directory / f"{slot}.weights")
    publish(directory / f"{slot}.done", end)


def evaluate(recipe: Recipe, directory: Path) -> None:
    """The validation loss of the workers' mean model."""
    rows = gpt.draw(gpt.read(Path(recipe.text))[1], VALIDATION_ROWS, 0)
    workers = [torch.load(done.with_suffix(".weights")) for done in sorted(directory.glob("*.done"))]
    model = gpt.GPT(recipe.width)
    nn.utils.vector_to_parameters(torch.stack(workers).mean(0), model.parameters())
    with torch.no_grad():
        publish(directory / "loss.json", torch.stack([model(batch) for batch in rows.chunk(32)]).mean().item())


def lighthouse(recipe: Recipe, directory: Path) -> None:
    from torchft.coordination import LighthouseServer

    address = os.environ["BENCH_ADDRESS"]
    quorum = 1 if recipe.elastic else max(2, recipe.workers - 1)
    server = LighthouseServer(
        f"{address}:0", quorum, join_timeout_ms=10000, quorum_tick_ms=100, heartbeat_timeout_ms=LEASE_MS
    )
    publish(directory / "lighthouse.json", f"http://{address}:{server.address().rpartition(':')[2]}")
    signal.pause()


def rendezvous(_recipe: Recipe, directory: Path) -> None:
    """Serves torchrun's rendezvous, on a host that is never lost."""
    address = os.environ["BENCH_ADDRESS"]
    store = dist.TCPStore(address, 0, is_master=True, wait_for_workers=False)  # type: ignore[attr-defined]
    publish(directory / "rendezvous.json", f"{address}:{store.port}")
    signal.pause()


if __name__ == "__main__":
    role = {"train": train, "evaluate": evaluate, "lighthouse": lighthouse, "rendezvous": rendezvous}[sys.argv[1]]
    role(Recipe(**json.loads(Path(sys.argv[2], "recipe.json").read_text())), Path(sys.argv[2]))
