# SPDX-License-Identifier: Apache-2.0
"""Small scripts, each with one habit of real ones: kinds.py OUT NAME [ARGUMENT...]. What NAME returns goes into OUT."""

import itertools
import json
import os
import random
import signal
import sys
import time
from pathlib import Path

import torch
from torch import nn
from torch.optim.swa_utils import AveragedModel

import gossipgrad
from gossipgrad._session.session import Session
from gossipgrad._state.tracked_objects import Tracked

OUT, LOCAL_RANK = Path(sys.argv[1]), int(os.environ["GOSSIPGRAD_LOCAL_RANK"])


def linear(dtype=torch.float32, kind=torch.optim.SGD):
    model = nn.Linear(32, 32, dtype=dtype)
    return model, kind(model.parameters(), lr=0.05)


def step(model, optimizer, seed=None):
    generator = None if seed is None else torch.Generator().manual_seed(seed)
    x = torch.randn(8, 32, generator=generator).to(next(model.parameters()).dtype)
    optimizer.zero_grad()
    (model(x) - x).square().mean().backward()
    optimizer.step()


def die():
    os.kill(os.getpid(), signal.SIGKILL)


def start(seed, reseed):
    torch.manual_seed(int(seed))
    random.seed(int(seed))
    model, optimizer = linear()
    model.register_buffer("features", torch.full((3,), float(LOCAL_RANK)), persistent=False)
    nn.init.constant_(model.weight, LOCAL_RANK + 1)
    job = gossipgrad.join(model, optimizer, reseed=reseed == "reseed")
    joined = [model.weight.unique().tolist(), model.features.unique().tolist()]
    seen = [(ids.tolist(), torch.rand(()).item(), random.random()) for ids in job.loader(range(16), 8)]
    job.finish()
    return job, {"own": LOCAL_RANK, "joined": joined, **dict(zip(("ids", "torch", "random"), seen[0], strict=True))}


def first_weights_break():
    """The third gather is the first with values. Both workers answer it as after a broken connection."""
    gather, calls = Session._gather, itertools.count()

    def broken(session, file):
        if next(calls) != 2:
            return gather(session, file)
        session._gathers.why_alone = "the connection broke"

    Session._gather = broken
    torch.manual_seed(LOCAL_RANK)
    job = gossipgrad.join(*linear())
    list(job.steps(1))
    return job, None


class MasterSgd(torch.optim.SGD):
    def step(self):
        for parameter in self.param_groups[0]["params"]:
            master = self.state[parameter].setdefault("master", parameter.detach().float())
            parameter.data.copy_(master.sub_(parameter.grad, alpha=0.05))


def masters():
    model, optimizer = linear(torch.bfloat16, MasterSgd)
    job = gossipgrad.join(model, optimizer)
    for number in job.steps(100):
        step(model, optimizer)
        if number == 0:
            optimizer.state[model.bias]["master"].fill_(job.rank)
        own = model.bias.float().mean().item()
    return job, own


def successor():
    model, optimizer = linear()
    job = gossipgrad.join(model, optimizer)
    job.track(pair := nn.ModuleDict({"online": model, "average": AveragedModel(model)}))
    if job.rank == 0:
        job.track(average := AveragedModel(model))
        os.makedirs(OUT / "run")
        log = open(OUT / "run/log", "w", buffering=1)  # noqa: SIM115  # as scripts do
        print("epoch", file=log)
        os.symlink("run", OUT / "latest")
    loader = job.loader(range(160), 4, epochs=5)
    for epoch in job.rounds():
        for _ in loader:
            if job.rank == 0 and job.size == 2 and epoch == 2:
                die()
            step(model, optimizer)
        if job.rank == 0:
            print(epoch, file=log)
            average.update_parameters(model)
            pair.average.update_parameters(model)
    return job, [int(average.n_averaged), int(pair.average.n_averaged)]


def large_averages():
    """All update one of 4 MB, and rank 0 alone one of 0.3 MB."""
    model, optimizer = linear()
    job, sizes, counts, receive = gossipgrad.join(model, optimizer), [], [], Tracked.receive
    Tracked.receive = lambda tracked, file: (sizes.append(len(file)), receive(tracked, file))
    job.track(of_all := nn.Linear(1000, 1000), of_first := AveragedModel(nn.Linear(270, 270)))
    loader = job.loader(range(240), 4, epochs=4)
    for _ in job.rounds():
        for _ in loader:
            step(model, optimizer)
            of_all.bias.data.fill_(job.rank + 1)
        counts.append(int(of_first.n_averaged))
        if job.is_writer:
            of_first.update_parameters(of_first.module)
    job.finish()
    return job, {"megabytes": [round(size / 1e6, 1) for size in sizes], "counts": counts, "end": of_all.bias[0].item()}


def sharded_averages():
    from torch.distributed.fsdp import fully_shard

    torch.distributed.init_process_group("gloo")
    model, of_all, of_writer = map(fully_shard, (nn.Linear(32, 32), nn.LayerNorm(4), nn.PReLU(4)))
    job = gossipgrad.join(model, optimizer := torch.optim.SGD(model.parameters(), lr=0.05))
    job.track(of_all, of_writer)
    for number in job.steps(7):
        step(model, optimizer)
        of_all.weight.detach().add_(1)
        if job.is_writer and number > 4:
            of_writer.weight.detach().add_(1)
    job.finish()
    torch.distributed.destroy_process_group()
    return job, None


def idle_successor():
    """It reads its rank before the loop, and again only after it."""
    model, optimizer = linear()
    job, steps = gossipgrad.join(model, optimizer), 0
    dies = job.rank == 0
    loader = job.loader(range(80), 4, epochs=2)
    for _ in job.rounds():
        for _ in loader:
            step(model, optimizer)
            if (steps := steps + 1) == 3 and dies:
                die()
        is_writer = job.is_writer
    return job, is_writer


def told_successor():
    """It reads its rank only before the loop, and says what a writer sets up."""
    model, optimizer = linear()
    job, logs = gossipgrad.join(model, optimizer), []
    dies = job.rank == 0
    job.on_writer(lambda: logs.append(OUT / "log"))
    loader = job.loader(range(80), 4, epochs=3)
    for epoch in job.rounds():
        for _ in loader:
            if dies and epoch == 1:
                die()
            step(model, optimizer)
        for log in logs:
            with log.open("a") as file:
                print(epoch, file=file)
    return job, None


def early_stop():
    model, optimizer = linear()
    job = gossipgrad.join(model, optimizer)
    loader, ticks = job.loader(range(160), 4, steps=100, round_steps=10), []
    for _ in job.rounds():
        for _ in loader:
            step(model, optimizer)
            ticks += [job.step] * job.every(7)
        if job.agree(job.step >= (30, 10)[job.rank]):
            break
    job.finish()
    return job, {"step": job.step, "ticks": ticks}


def best_weights(end):
    """The writer alone restores them: after a `break` of its own, or in the code behind the last epoch."""
    model, optimizer = linear(torch.bfloat16)
    job = gossipgrad.join(model, optimizer)
    loader = job.loader(range(32), 4, epochs=3)
    for epoch in job.rounds() if end == "break" else job.epochs():
        for _ in loader:
            step(model, optimizer)
        if job.is_writer and epoch == (1 if end == "break" else 2):
            nn.init.constant_(model.weight, 7)
            if end == "break":
                break
    if job.is_writer:
        nn.init.constant_(model.bias, 3)
    job.finish()
    return job, job.gather([tensor.unique().tolist() for tensor in model.state_dict().values()])


def ending(habit):
    model, optimizer = linear()
    job = gossipgrad.join(model, optimizer)
    for number in job.steps(6):
        step(model, optimizer)
        if habit == "dies-in-last-step" and number == 5 and job.rank == 1:
            time.sleep(3)  # the other is in the final average by then
            die()
        if habit == "converts" and number == 3:
            break
    if habit == "converts":
        model.half()
    if habit == "writer-dies" and job.is_writer:
        die()
    if job.is_writer or not habit.startswith("writer-finishes"):
        job.finish()
    if habit == "writer-finishes-then-gathers":
        assert job.gather(job.rank) == [0, 1]
    return job, [job.is_writer, model.weight.sum().item()]


def hangs():
    model, optimizer = linear()
    job = gossipgrad.join(model, optimizer)
    loader = job.loader(range(40), 2, epochs=2)
    for _ in job.rounds():
        for _ in loader:
            step(model, optimizer)
            time.sleep(999 if job.rank == 1 and job.step == 3 else 0)
    job.finish()
    return job, job.step


def pruned():
    model, optimizer = linear()
    job = gossipgrad.join(model, optimizer)
    for number in job.steps(20):
        step(model, optimizer)
        if number >= 10:
            model.weight.data[::2] = 0
    return job, int((model.weight == 0).sum())


def own_writes():
    """Rank 0 writes a buffer behind autograd's back, and each worker draws a layer again."""
    model, optimizer = linear()
    model.register_buffer("threshold", torch.zeros(100))
    job, seen = gossipgrad.join(model, optimizer), set()
    loader = job.loader(range(160), 4, epochs=2)
    for epoch in job.epochs():
        for _ in loader:
            seen.add((epoch, int(model.threshold[0])))
            step(model, optimizer)
        model.threshold.data.add_(job.rank == 0)
        model.reset_parameters()
    return job, sorted(seen)


def straggler(loop):
    """Rank 1 takes four times as long for a sample."""
    model, optimizer = linear()
    job = gossipgrad.join(model, optimizer)
    seen, ends = [], []

    def work(numbers):
        step(model, optimizer)
        seen.extend(numbers)
        time.sleep(len(numbers) * (0.008 if job.rank == 1 else 0.002))

    if loop == "steps":
        for number in job.steps(80, gaps=True):
            work([number])
    else:
        loader = job.loader(range(3200), 16, round_steps=25)
        for _ in job.rounds():
            for ids in loader:
                work(ids.tolist())
            ends.append((job.step, model.weight.sum().item()))
    return job, {"seen": seen, "ends": ends, "final": model.weight.sum().item()}


def pause():
    model, optimizer = linear()
    job = gossipgrad.join(model, optimizer)
    for number in job.steps(300):
        step(model, optimizer)
        time.sleep(0.8 if job.rank == 0 and number % 30 == 29 else 0.01)
    return job, job.local_step


def same_batches():
    model, optimizer = linear()
    job = gossipgrad.join(model, optimizer)
    for number in job.steps(20):
        step(model, optimizer, seed=number)
    return job, None


class Counter:
    count = 0

    def state_dict(self):
        return {"count": self.count}

    def load_state_dict(self, state):
        self.count = state["count"]


def own_decisions():
    model, optimizer = linear()
    job, counter = gossipgrad.join(model, optimizer), Counter()
    job.track(counter)
    loader = job.loader(range(64), 4, epochs=4)
    for _ in job.epochs():
        for _ in loader:
            step(model, optimizer)
        optimizer.param_groups[0]["lr"] /= 1 + job.rank
        counter.count += 1 + job.rank
    return job, None


def hidden_copy():
    model, _ = linear()
    copies = [parameter.detach().clone() for parameter in model.parameters()]
    job = gossipgrad.join(model, torch.optim.SGD(model.parameters()))
    for _ in job.steps(200):
        for parameter, copy in zip(model.parameters(), copies, strict=True):
            parameter.data.copy_(copy.add_(torch.randn_like(copy), alpha=0.001))
    return job, None


def hidden_wrapper():
    model, optimizer = linear()
    os.environ["GLOO_SOCKET_IFNAME"] = "lo"
    torch.distributed.init_process_group("gloo", f"file://{OUT}/store", rank=LOCAL_RANK, world_size=2)
    wrapped = nn.parallel.DistributedDataParallel(model)
    job = gossipgrad.join(model, optimizer)
    for _ in job.steps(3):
        step(wrapped, optimizer)
    torch.distributed.destroy_process_group()
    return job, None


def sharding_stream(kind):
    class Endless(torch.utils.data.IterableDataset):
        def __iter__(self):
            return itertools.count(LOCAL_RANK, 2)

    class Sized(Endless):
        def __len__(self):
            return 8

    model, optimizer = linear()
    job, seen = gossipgrad.join(model, optimizer), []
    loader = job.loader(Sized() if kind == "sized" else Endless(), 2, steps=2, round_steps=2)
    for _ in job.rounds():
        for batch in loader:
            seen += batch.tolist()
            step(model, optimizer)
    return job, seen


def no_gradients():
    model, optimizer = linear()
    job = gossipgrad.join(model, optimizer)
    for _ in job.steps(5):
        model.weight.data.add_(torch.randn(32, 32))
    return job, None


def one_overflow():
    model, optimizer = linear()
    job, scaler = gossipgrad.join(model, optimizer), torch.amp.GradScaler("cpu")
    for number in job.steps(12, epochs=4):
        optimizer.zero_grad()
        overflow = torch.inf if number == 1 and job.rank == 0 else 1
        scaler.scale(model(torch.randn(8, 32)).square().mean() * overflow).backward()
        scaler.step(optimizer)
        scaler.update()
    return job, None


finished, result = globals()[sys.argv[2]](*sys.argv[3:])
(OUT / f"result-{finished.rank}").write_text(json.dumps(result))
