# SPDX-License-Identifier: Apache-2.0
"""One rank of PyTorch DistributedDataParallel with the model, data and rates of a job. Started by ddp.py.

With --steps it times steps, first without any communication (the floor), then with; with --epochs it trains until the test
accuracy reaches --target. The clock stands still while it evaluates, as it does in the job's own results.
"""
import argparse
import json
import pathlib
import sys
import time

import torch
import torch.distributed as dist
from torch import nn

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
import torch_job  # noqa: E402

WARM_UP_STEPS = 5


def lenet():
    """model/zoo/lenet.cc"""
    return nn.Sequential(nn.Conv2d(1, 20, 5), nn.MaxPool2d(2), nn.Conv2d(20, 50, 5), nn.MaxPool2d(2), nn.Flatten(), nn.Linear(800, 500),
                         nn.ReLU(), nn.Linear(500, 10))


class Peer:
    def __init__(self, args):
        self.args = args
        self.spec = json.loads(args.spec)
        self.data = self.spec["data"]
        torch.manual_seed(self.spec["train"]["seed"])
        self.model = nn.parallel.DistributedDataParallel(lenet())
        optimizer = self.spec["optimizer"]
        self.optimizer = torch.optim.SGD(self.model.parameters(), lr=0, momentum=optimizer["momentum"],
                                         weight_decay=optimizer["weight_decay"])
        images, labels = torch_job.load(self.data, "train")
        self.images, self.labels = images[args.rank::args.world], labels[args.rank::args.world]
        self.batch = self.spec["train"]["batch_size"]
        self.steps_per_epoch = -(-(-(-len(images) // args.world)) // self.batch)
        self.batches = torch_job.Batches(len(self.images), self.batch, self.steps_per_epoch, self.spec["train"]["seed"] * 1000 + args.rank)

    def step(self, step, total):
        chosen = self.batches.at(step)
        for group in self.optimizer.param_groups:
            group["lr"] = torch_job.rate_at(self.spec["learning_rate"], step, self.steps_per_epoch, total, self.args.world)
        self.optimizer.zero_grad()
        loss = nn.functional.cross_entropy(self.model(torch_job.pixels(self.images[chosen], self.data)), self.labels[chosen])
        loss.backward()
        self.optimizer.step()

    def timed(self, steps):
        for step in range(WARM_UP_STEPS):
            self.step(step, steps)
        dist.barrier()
        begin = time.monotonic()
        for step in range(steps):
            self.step(step, steps)
        seconds = torch.tensor([time.monotonic() - begin])
        dist.all_reduce(seconds, op=dist.ReduceOp.MAX)
        return seconds.item() / steps

    def time_steps(self):
        steps = self.args.steps
        with self.model.no_sync():
            floor = self.timed(steps)
        step = self.timed(steps)
        return {"step_seconds": step, "floor_seconds": floor, "exposed": max(0.0, 1 - floor / step),
                "samples_per_second": self.batch * self.args.world / step}

    def accuracy(self, images, labels):
        self.model.eval()
        correct = torch_job.correct(self.model.module, images, labels, self.data)
        self.model.train()
        counts = torch.tensor([correct, len(images)])
        dist.all_reduce(counts)
        return counts[0].item() / counts[1].item()

    def train(self):
        images, labels = torch_job.load(self.data, "t10k")
        images, labels = images[self.args.rank::self.args.world], labels[self.args.rank::self.args.world]
        total = self.steps_per_epoch * self.args.epochs
        seconds, reached, accuracy = 0.0, None, 0.0
        for epoch in range(1, self.args.epochs + 1):
            dist.barrier()
            begin = time.monotonic()
            for step in range((epoch - 1) * self.steps_per_epoch, epoch * self.steps_per_epoch):
                self.step(step, total)
            dist.barrier()
            seconds += time.monotonic() - begin
            accuracy = self.accuracy(images, labels)
            if accuracy >= self.args.target:
                reached = {"epochs": epoch, "seconds": seconds}
                break
        return {"reached": reached, "accuracy": accuracy}


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--rank", type=int, required=True)
    parser.add_argument("--world", type=int, required=True)
    parser.add_argument("--master", required=True)
    parser.add_argument("--spec", required=True)
    parser.add_argument("--out", required=True)
    parser.add_argument("--steps", type=int)
    parser.add_argument("--epochs", type=int)
    parser.add_argument("--target", type=float, default=0.88)
    args = parser.parse_args()
    torch.set_num_threads(1)
    dist.init_process_group("gloo", init_method=f"tcp://{args.master}", rank=args.rank, world_size=args.world)
    peer = Peer(args)
    result = peer.time_steps() if args.steps else peer.train()
    if args.rank == 0:
        pathlib.Path(args.out).write_text(json.dumps(result))
    dist.barrier()
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
