# SPDX-License-Identifier: Apache-2.0
"""Programs of six steps that know nothing of GossipGraD. The arguments name those to run."""

import os
import socket
import sys

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

STEPS = 6


def alone(wrap=lambda model: model, load=lambda model, optimizer: None):
    model = wrap(torch.nn.Linear(4, 2))
    optimizer = torch.optim.Adam(model.parameters())
    load(model, optimizer)
    for _ in range(STEPS):
        optimizer.zero_grad()
        model(torch.ones(4)).sum().backward()
        optimizer.step()
    print(f"trained in a world of {dist.get_world_size() if dist.is_initialized() else 1}\n", end="")


def ddp(wrap=DistributedDataParallel, load=lambda model, optimizer: None, **rendezvous):
    dist.init_process_group("gloo", **rendezvous)
    alone(wrap, load)
    dist.barrier()
    dist.destroy_process_group()


def probes_its_store():
    """Says whether its own store also answers at another address of the loopback interface."""

    def probe(*_):
        with socket.socket() as client:
            is_open = client.connect_ex(("127.0.0.2", int(os.environ["MASTER_PORT"]))) == 0
        print("the store is", "open" if is_open else "confined", flush=True)

    ddp(load=probe)


def unwrapped():
    ddp(lambda model: model)


def loads_weights_on_rank_0():
    ddp(load=lambda model, _: dist.get_rank() or model.load_state_dict(model.state_dict()))


def resumed_fsdp():
    from torch.distributed.checkpoint.state_dict import get_optimizer_state_dict, set_optimizer_state_dict
    from torch.distributed.fsdp import fully_shard

    def load(model, optimizer):
        saved = get_optimizer_state_dict(model, optimizer)
        for state in saved["state"].values():
            state["step"] = torch.tensor(40.0)
        set_optimizer_state_dict(model, optimizer, saved)

    ddp(fully_shard, load)


def world_of_one():
    ddp(store=dist.HashStore(), rank=0, world_size=1)


def spawned(index, first, size):
    ddp(rank=first + index, world_size=size)


def spawns_for_one_machine():
    torch.multiprocessing.spawn(spawned, (0, 2), nprocs=2)


def spawns_for_all_machines():
    torch.multiprocessing.spawn(spawned, (2 * int(os.environ["RANK"]), 2 * int(os.environ["WORLD_SIZE"])), nprocs=2)


def all_are_rank_0():
    spawned(0, 0, 2)


def lightning(**options):
    from lightning.pytorch import Trainer
    from lightning.pytorch.demos.boring_classes import BoringModel

    trainer = Trainer(max_steps=STEPS, barebones=True, limit_val_batches=0, **options)
    trainer.fit(BoringModel())
    print(f"trained in a world of {trainer.world_size}\n", end="")


def lightning_for_one_machine():
    lightning(strategy="ddp", devices=3)


def lightning_with_as_many_devices_as_workers():
    lightning(strategy="ddp", devices=2)


def lightning_spawns():
    lightning(strategy="ddp_spawn", devices=2)


def lightning_for_two_machines():
    lightning(strategy="ddp", devices=1, num_nodes=2)


if __name__ == "__main__":
    for name in sys.argv[1:]:
        globals()[name]()
