# SPDX-License-Identifier: Apache-2.0
"""An ordinary training script that writes down what it read, and its final state, into the directory --out."""
import argparse
import json
import os
import pathlib
import time

import torch

import gossipgrad

parser = argparse.ArgumentParser()
parser.add_argument("--out", type=pathlib.Path, required=True)
parser.add_argument("--samples", type=int, default=250)
parser.add_argument("--epochs", type=int, default=3)
parser.add_argument("--loaders", type=int, default=0)
parser.add_argument("--sleep", type=float, default=0)
parser.add_argument("--slow-rank", type=int, help="it sleeps five times as long for a sample")
parser.add_argument("--one-cycle", action="store_true")
parser.add_argument("--average-every", type=int, help="steps")
parser.add_argument("--mode", choices=["gossip", "ddp"], default="gossip")
parser.add_argument("--norm", action="store_true", help="with batch norm and dropout")
parser.add_argument("--fail-at", type=int)
parser.add_argument("--stop-when", type=pathlib.Path, help="after the first epoch, wait for this file and finish")
parser.add_argument("--save", help="rank 0 takes a second after each epoch, and saves there at the end")
args = parser.parse_args()

torch.manual_seed(0)
x = torch.randn(args.samples, 8)
data = torch.utils.data.TensorDataset(x, (x[:, :2].sum(1) > 0).long(), torch.arange(args.samples))
middle = [torch.nn.BatchNorm1d(16), torch.nn.Dropout(0.1)] if args.norm else []
model = torch.nn.Sequential(torch.nn.Linear(8, 16), *middle, torch.nn.Tanh(), torch.nn.Linear(16, 2))
optimizer = torch.optim.AdamW(model.parameters(), lr=0.02)
scheduler = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.9999)


def train(network, inputs, labels):
    optimizer.zero_grad()
    loss = torch.nn.functional.cross_entropy(network(inputs), labels)
    loss.backward()
    torch.nn.utils.clip_grad_norm_(model.parameters(), 0.3)
    optimizer.step()
    scheduler.step()
    return loss


if args.mode == "ddp":
    torch.distributed.init_process_group("gloo")
    rank = torch.distributed.get_rank()
    wrapped = torch.nn.parallel.DistributedDataParallel(model)
    sampler = torch.utils.data.DistributedSampler(data, seed=0)
    for epoch in range(args.epochs):
        sampler.set_epoch(epoch)
        for inputs, labels, _ in torch.utils.data.DataLoader(data, 8, sampler=sampler):
            train(wrapped, inputs, labels)
    torch.distributed.destroy_process_group()
else:
    job = gossipgrad.join(model, optimizer)
    loader = job.loader(data, batch_size=8, epochs=args.epochs, num_workers=args.loaders, drop_last=args.norm)
    if args.one_cycle:
        scheduler = torch.optim.lr_scheduler.OneCycleLR(optimizer, 0.02, len(loader) * args.epochs)
    job.track(scheduler)
    with open(args.out / f"read-{os.getpid()}", "w", buffering=1) as record:
        for loop_epoch in job.epochs():
            for inputs, labels, ids in loader:
                if job.step == args.fail_at:
                    raise ZeroDivisionError("the script's own fault")
                # After a loss, the loop's epoch may be a later one than the batch's.
                step = {"epoch": loader._shard.epoch, "ids": ids.tolist(), "scheduled": scheduler.last_epoch}
                step.update(rank=job.rank, step=job.step, size=job.size)
                print(json.dumps(step), file=record)  # first: a worker may be killed when its gradient has counted
                job.log(loss=train(model, inputs, labels))
                if model[0].weight.grad is None:
                    print(json.dumps({**step, "abandoned": True}), file=record)
                time.sleep(args.sleep * (5 * len(ids) / 8 if job.rank == args.slow_rank else 1))
                if args.average_every and job.step % args.average_every == 0:
                    with job.averaged():
                        print(json.dumps({**step, "ids": [], "mean": model[0].weight.sum().item()}), file=record)
            with job.averaged(), torch.no_grad():
                job.log(accuracy=(model.eval()(x).argmax(1) == data.tensors[1]).float().mean())
            model.train()
            job.log(turn=loop_epoch)
            if args.save and job.rank == 0:
                time.sleep(1)
            if args.stop_when:
                (args.out / f"waiting-{os.getpid()}").touch()
                while not args.stop_when.exists():
                    time.sleep(0.05)
                break
    job.finish()
    rank = job.rank
    if args.save and rank == 0:
        torch.save(model.state_dict(), args.save)
print("trained as rank", rank)
final = {name: value.flatten().tolist() for name, value in model.named_parameters()}
(args.out / f"final-{os.getpid()}").write_text(json.dumps(final))
