# SPDX-License-Identifier: Apache-2.0
"""One process of groups.py: groups_train.py train|lighthouse DIRECTORY. The first writes its curve to 0.done."""

import contextlib
import datetime
import json
import os
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import gpt  # type: ignore[import-not-found]
import torch
import torch.distributed as dist
from recipe import BATCH, LEARNING_RATE, WORKERS, Recipe
from torch import Tensor
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard
from train import TIMEOUT, lighthouse, publish

import gossipgrad


class Process:
    """Each library has a method that yields the samples of each step, and updates when it is resumed."""

    def __init__(self, recipe: Recipe, directory: Path) -> None:
        self.recipe, self.directory, self.step = recipe, directory, 0
        self.slot, self.rank = int(os.environ["GOSSIPGRAD_LOCAL_RANK"]), int(os.environ.get("RANK", 0))
        self.index, flat = 2 * self.slot + self.rank, recipe.library == "fsdp"
        store = f"file://{directory}/store-{os.environ['BENCH_ATTEMPT']}-{'all' if flat else self.slot}"
        dist.init_process_group("gloo", store, TIMEOUT, WORKERS if flat else 2, self.index if flat else self.rank)
        torch.manual_seed(recipe.seed)
        self.model = gpt.GPT()
        fully_shard(self.model, mesh=init_device_mesh("cpu", (dist.get_world_size(),)))
        self.weights = list(self.model.parameters())
        self.optimizer = torch.optim.AdamW(self.weights, 0.0)
        for weight in self.weights:  # so that the state exists
            weight.grad = torch.zeros_like(weight)
        self.optimizer.step()
        train, held_out = gpt.read(Path(recipe.text))
        self.rows, self.held_out = gpt.draw(train, recipe.steps * WORKERS * BATCH, 1), gpt.draw(held_out, 64, 1)
        self.curve: list[tuple[float, float]] = []
        self.began = 0.0  # moved on by the time of each evaluation

    def state(self) -> list[Tensor]:
        tensors = [*self.weights, *(value for state in self.optimizer.state.values() for value in state.values())]
        return [getattr(tensor.detach(), "to_local", tensor.detach)() for tensor in tensors]

    def load(self, saved: list[Tensor]) -> None:
        for tensor, value in zip(self.state(), saved, strict=True):
            tensor.copy_(value)

    def own_samples(self) -> Tensor:
        return torch.arange(BATCH) + (self.step * WORKERS + self.index) * BATCH

    def update(self) -> None:
        self.optimizer.param_groups[0]["lr"] = LEARNING_RATE * gpt.schedule(self.step / self.recipe.steps)
        self.optimizer.step()
        self.step += 1

    def evaluate(self) -> None:
        begin = time.monotonic()
        with torch.no_grad():
            self.curve.append((begin - self.began, float(self.model(self.held_out))))
        self.model.reshard()
        self.began += time.monotonic() - begin

    def fsdp(self) -> Iterator[Tensor]:
        path = self.directory / f"{self.index}.pt"
        with contextlib.suppress(FileNotFoundError):
            self.step, saved = torch.load(path)
            self.load(saved)
        while self.step < self.recipe.steps:
            yield self.own_samples()
            self.update()
            if self.step % self.recipe.round_steps == 0:
                self.evaluate()
                torch.save((self.step, self.state()), path)

    def torchft(self) -> Iterator[Tensor]:
        import torchft
        from torchft.checkpointing.pg_transport import PGTransport

        address = os.environ["BENCH_ADDRESS"]
        store = dist.TCPStore(address, 0, is_master=True, wait_for_workers=False)  # type: ignore[attr-defined]
        port, group = [store.port], torchft.ProcessGroupGloo(timeout=datetime.timedelta(seconds=5))
        dist.broadcast_object_list(port)
        manager = torchft.Manager(
            pg=group,
            load_state_dict=self.load,
            state_dict=self.state,
            min_replica_size=1,
            rank=self.rank,
            world_size=2,
            store_addr=address,
            store_port=port[0],
            replica_id=f"worker{self.slot}",
            hostname=address,
            init_sync=False,
            lighthouse_addr=json.loads((self.directory / "lighthouse.json").read_text()),
            checkpoint_transport=PGTransport(group, TIMEOUT, torch.device("cpu")),
        )
        if os.environ["BENCH_ATTEMPT"] == "0":
            time.sleep(3)  # so that the lighthouse has heard of both before the first quorum
        while self.step < self.recipe.steps:
            manager.start_quorum()
            yield self.own_samples()
            gradients = [weight.grad.to_local() for weight in self.weights]
            bucket = torch.nn.utils.parameters_to_vector(gradients)
            manager.allreduce(bucket).wait()
            for gradient, mean in zip(gradients, torch.split(bucket, [g.numel() for g in gradients]), strict=True):
                gradient.copy_(mean.view_as(gradient))
            if manager.should_commit():
                self.step = manager.current_step() - 1
                self.update()
                if self.step % self.recipe.round_steps == 0:
                    self.evaluate()
        dist.barrier()
        manager.shutdown()

    def gossipgrad(self) -> Iterator[Tensor]:
        job = gossipgrad.join(self.model, self.optimizer)
        loader = job.loader(range(len(self.rows)), BATCH, shuffle=False, round_steps=self.recipe.round_steps)
        for _ in job.rounds():
            for samples in loader:
                self.step = job.step
                yield samples
                self.update()
            self.evaluate()


def train(recipe: Recipe, directory: Path) -> None:
    process = Process(recipe, directory)
    name = f"{process.slot}.{process.rank}" if process.rank else process.slot
    with open(directory / f"{name}.events", "a", buffering=1) as events:
        for samples in getattr(process, recipe.library)():
            process.began = process.began or time.monotonic()
            process.optimizer.zero_grad()
            process.model(process.rows[samples]).backward()
            event = {"at": time.monotonic(), "step": process.step, "samples": samples.tolist(), "pid": os.getpid()}
            events.write(json.dumps(event) + "\n")
    publish(directory / f"{name}.done", process.curve)
    dist.destroy_process_group()


if __name__ == "__main__":
    role = {"train": train, "lighthouse": lighthouse}[sys.argv[1]]
    role(Recipe(**json.loads(Path(sys.argv[2], "recipe.json").read_text())), Path(sys.argv[2]))
