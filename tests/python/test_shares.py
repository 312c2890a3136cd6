# SPDX-License-Identifier: Apache-2.0
"""Workers take unequal parts of the same steps, and every sample counts as under DDP."""

import collections
import json
import random
import runpy
import subprocess
import sys

import pytest
import torch
from fake_worker import Worker, together
from script_cluster import ROOT, sets
from torch.nn import functional

from gossipgrad._optim.sample_weights import SampleWeights

SCRIPT = ROOT / "tests/python/scripts/unequal.py"
INPUTS = torch.randn(96, 4, generator=torch.Generator().manual_seed(0))
DATA = torch.utils.data.TensorDataset(INPUTS, INPUTS.sum(1, keepdim=True).sin())
# Of the errors of a batch, with the loader.
LOSSES = {
    "mean": lambda errors, loader: errors.square().mean() / loader.batches_in_step,
    "mean over a constant": lambda errors, _: errors.square().mean() / 2,
    "mean by hand": lambda errors, loader: errors.square().sum() / len(errors) / loader.batches_in_step,
    "mean inside a sum": lambda errors, _: (errors.square() / len(errors)).sum(),
    "stack of means": lambda errors, _: torch.stack([errors.square().mean(), errors.abs().mean()]).sum(),
    "sum": lambda errors, _: errors.square().sum(),
    "sum over a constant": lambda errors, _: functional.mse_loss(errors, 0 * errors.detach(), reduction="sum") / 8,
    "sum over a broadcast sum": lambda errors, _: (errors.square()[:, 0] + 0 * errors.sum()).sum(),
    "sum over the batches": lambda errors, loader: errors.square().sum() / loader.batches_in_step,
}


def train(worker, loss, parts, make=lambda weights: torch.optim.SGD(weights, lr=0.01), **sizes):
    """From the second step on, the ranks have these `parts`. Returns the weights after each step."""

    def share(worker):
        worker.parts = parts
        worker.new_view(worker.size)

    worker.on[1] = share
    model = torch.nn.Linear(4, 1, bias=False)
    torch.nn.init.ones_(model.weight)
    optimizer = make(model.parameters())
    job = worker.join(model, optimizer)
    loader, history = job.loader(DATA, shuffle=False, **sizes), []
    for _ in job.epochs():
        for inputs, targets in loader:
            assert len(inputs) <= sizes["batch_size"]
            loss(model(inputs) - targets, loader).backward()
            if loader.is_last_of_step:
                optimizer.step()
                optimizer.zero_grad()
                history.append(model.weight.detach().clone())
    return torch.cat(history)


@pytest.mark.parametrize("loss", LOSSES)
@pytest.mark.parametrize("parts", [[12, 4], [13, 3]])
def test_unequal_parts_give_the_steps_of_equal_ones(loss, parts):
    def run(parts):
        return together(lambda worker: train(worker, LOSSES[loss], parts, batch_size=4, accumulate=2), "gradients")[0]

    torch.testing.assert_close(run(parts), run(None))


@pytest.mark.parametrize("loss", ["mean by hand", "sum over a constant"])
def test_batches_of_unequal_size_count_by_their_samples(loss):
    with Worker(sync="gradients") as worker:
        weights = train(worker, LOSSES[loss], None, batch_size=5, global_batch=9)
    inputs, targets = DATA[9:18]
    gradient = 2 * ((inputs @ weights[:1].T - targets) * inputs).mean(0) * (9 / 8 if "sum" in loss else 1)
    torch.testing.assert_close(weights[1], weights[0] - 0.01 * gradient)


@pytest.mark.parametrize("loss", ["mean", "sum"])
def test_a_smaller_batch_counts_by_its_samples(loss):
    weights = together(lambda worker: train(worker, LOSSES[loss], [8, 2], batch_size=8), "gradients")[0]
    inputs, targets = DATA[16:26]
    gradient = 2 * ((inputs @ weights[:1].T - targets) * inputs).mean(0) * (8 if loss == "sum" else 1)
    torch.testing.assert_close(weights[1], weights[0] - 0.01 * gradient)


def last_weight_of_a_step(loss_of, sizes, seed):
    """Returns what a step of these batches counts for, after one of four batches. Each sample has its own length."""
    generator, weights = random.Random(seed), SampleWeights()
    weights.open()
    weights.may_divide = True
    for step in [[8] * 4] * 5 + [sizes] * 20:
        weights.begin_step(step, (32, 8), 1.0)
        tokens = [sum(int(generator.lognormvariate(3, 0.7)) + 1 for _ in range(size)) for size in step]
        scale = torch.ones((), requires_grad=True)
        for index, count in enumerate(tokens):
            weights.begin_batch(index == len(step) - 1)
            summed = functional.mse_loss(scale.expand(count), torch.zeros(count), reduction="sum") / 2
            loss_of(summed, count, tokens).backward()
        weights.end_step()
    return float(scale.grad)


@pytest.mark.parametrize("sizes", [[8] * 5, [8] * 2, [6] * 3])
def test_the_lengths_of_sequences_do_not_spoil_a_mean_over_tokens(sizes):
    for seed in range(10):
        weight = last_weight_of_a_step(lambda summed, own, tokens: summed / own / len(tokens), sizes, seed)
        assert weight == pytest.approx(1), seed


def test_a_scaled_sum_is_recognised_from_nearly_equal_batches():
    weights, scale = SampleWeights(), torch.ones((), requires_grad=True)
    weights.open()
    for step in [[16, 16]] * 3 + [[15, 16, 16, 16]] * 2:
        weights.begin_step(step, (32, 16), 1.0)
        scale.grad = None
        for index, size in enumerate(step):
            weights.begin_batch(index == len(step) - 1)
            (scale.expand(size).square().sum() / 64).backward()
        weights.end_step()
        assert float(scale.grad) == pytest.approx(1)


@pytest.mark.parametrize("once", [False, True])
def test_a_schedule_that_advances_in_any_batch_keeps_ddps_rates(once):
    model, rates = torch.nn.Linear(4, 1), []
    optimizer = torch.optim.SGD(model.parameters(), lr=1.0)
    scheduler = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.5)

    def share(worker):
        worker.parts = [13, 3]
        worker.new_view(worker.size)

    with Worker(size=2) as worker:
        worker.on[2] = share
        job = worker.join(model, optimizer)
        job.track(scheduler)
        loader = job.loader(DATA, batch_size=8, global_batch=16)
        for _ in job.epochs():
            is_first = True
            for _ in loader:
                if loader.is_last_of_step:
                    rates.append(optimizer.param_groups[0]["lr"])
                    optimizer.step()
                if is_first or not once:
                    scheduler.step()
                is_first = loader.is_last_of_step
    assert rates == [0.5**step for step in range(6)]


def test_a_share_scales_the_update_of_an_adaptive_optimizer():
    def second_update(parts):
        with Worker(size=2) as worker:
            adam = lambda weights: torch.optim.Adam(weights, lr=0.01, betas=(0.0, 0.0))  # noqa: E731
            weights = train(worker, LOSSES["mean"], parts, adam, batch_size=4, accumulate=2)
        return (weights[1] - weights[0]).abs()

    torch.testing.assert_close(second_update([12, 4]), 1.5 * second_update(None))


@pytest.mark.parametrize(
    ("options", "layer", "least"),
    [({}, torch.nn.Identity(), 1), ({}, torch.nn.BatchNorm1d(1), 4), ({"drop_last": True}, torch.nn.Identity(), 0)],
)
def test_the_job_learns_how_small_a_batch_may_get(options, layer, least):
    model = torch.nn.Sequential(torch.nn.Linear(4, 1), layer)
    with Worker() as worker:
        job = worker.join(model, torch.optim.SGD(model.parameters(), lr=0.1))
        for _ in job.loader(DATA, 48, **options):
            pass
    assert worker.plan["least_batch"] == least


@pytest.mark.parametrize(
    ("in_loop", "resizes"),
    [
        (lambda loader: loader.is_last_of_step, None),
        (lambda loader: (loader.is_last_of_step, len(loader)), "between_loops"),
        (lambda _: None, "never"),  # It counts the batches of a step itself.
    ],
)
def test_the_job_learns_when_a_loop_can_take_another_share(in_loop, resizes):
    model = torch.nn.Linear(4, 1)
    with Worker() as worker:
        job = worker.join(model, torch.optim.SGD(model.parameters(), lr=0.1))
        loader = job.loader(DATA, 8, accumulate=2)
        len(loader)  # As for a schedule.
        for _ in job.epochs():
            for _ in loader:
                in_loop(loader)
    assert worker.ops("next")[-1].get("resizes") == resizes


def run_unequal(directory, loop, algorithm, speeds=("1", "0.25")):
    """Returns the records of the workers that have finished, the fastest first."""
    script = [sys.executable, str(SCRIPT), str(directory), loop, ",".join(speeds)]
    workers = ["--workers", str(len(speeds))]
    command = ["ggctl", "local", "run", *workers, *sets(exchange__algorithm=algorithm), "--", *script]
    done = subprocess.run(command, capture_output=True, text=True, timeout=180)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "ScriptWarning" not in done.stdout + done.stderr
    workers = [json.loads(path.read_text()) for path in directory.glob("worker-*")]
    return sorted(workers, key=lambda worker: -worker["speed"])


def samples_by(key, *workers):
    samples = collections.defaultdict(list)
    for batch in (batch for worker in workers for batch in worker["batches"]):
        samples[batch[key]] += batch["ids"]
    return samples


def test_real_workers_reach_the_model_of_one_process(tmp_path):
    fast, slow = run_unequal(tmp_path, "accumulating", "allreduce")
    assert len(samples_by("step", fast)[40]) > 14
    assert max(len(batch["ids"]) for batch in slow["batches"]) <= 3
    model, optimizer, data = runpy.run_path(str(SCRIPT))["make"]()
    for _, inputs, targets in [*torch.utils.data.DataLoader(data, 24)] * 2:
        optimizer.zero_grad()
        (model(inputs) - targets).square().mean().backward()
        optimizer.step()
    assert fast["weights"] == pytest.approx(torch.cat([model.weight[0], model.bias]).tolist(), abs=1e-5)


def test_new_shares_wait_for_the_end_of_a_loop_whose_length_was_told(tmp_path):
    fast, slow = run_unequal(tmp_path, "told_length", "gossip-grad")
    steps = samples_by("step", fast, slow)
    assert {step: sorted(ids) for step, ids in steps.items()} == {
        step: [*range(step % 25 * 24, step % 25 * 24 + 24)] for step in range(50)
    }
    own = samples_by("epoch", fast)
    assert len(own[1]) > len(own[0])
    for worker in (fast, slow):
        counts = collections.Counter((batch["epoch"], batch["length"]) for batch in worker["batches"])
        assert all(count == length for (_, length), count in counts.items()), counts


@pytest.mark.parametrize("loop", ["loses_a_worker", "loses_in_a_round"])
def test_after_a_loss_all_loops_end_at_one_step_within_their_lengths(tmp_path, loop):
    workers = run_unequal(tmp_path, loop, "gossip-grad", speeds=("1", "0.99", "1"))
    survivor = next(worker for worker in workers if worker["speed"] < 1)
    assert all(len(set(steps)) == 1 for steps in survivor["ends"]), survivor["ends"]
    assert survivor["ends"][0][0] < 24
    assert "round" not in loop or all(len(set(biases)) == 1 for biases in survivor["biases"])
    assert survivor["batches"][-1]["step"] == 49
    for worker in workers:
        counts = collections.Counter((batch["epoch"], batch["length"]) for batch in worker["batches"])
        assert all(count <= length for (_, length), count in counts.items()), counts


@pytest.mark.long
def test_without_accumulation_a_slow_worker_gets_smaller_batches(tmp_path):
    fast, slow = run_unequal(tmp_path, "smaller_batches", "gossip-grad")
    assert len(fast["batches"]) == len(slow["batches"])
    assert len(slow["batches"][-5]["ids"]) < len(fast["batches"][-5]["ids"]) <= 8
    assert [set(ids) for ids in samples_by("epoch", fast, slow).values()] == [set(range(600))] * 2


@pytest.mark.long
def test_a_script_that_draws_its_own_data_is_told_its_batches(tmp_path):
    fast, slow = run_unequal(tmp_path, "own_data", "gossip-grad")
    assert {step: len(ids) for step, ids in samples_by("step", fast, slow).items()} == dict.fromkeys(range(50), 24)
    assert len(samples_by("step", fast)[40]) > 14


@pytest.mark.long
def test_workers_that_wait_for_their_loaders_get_shares_by_the_loaders_speeds(tmp_path):
    fast, _ = run_unequal(tmp_path, "slow_data", "gossip-grad", speeds=("1", "0.5"))
    sizes = [len(ids) for step, ids in samples_by("step", fast).items() if step >= 25]
    assert all(14 <= size <= 18 for size in sizes), sizes
