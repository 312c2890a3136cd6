# SPDX-License-Identifier: Apache-2.0
"""Pools of unequal workers, and the transformer's training on real workers of a pool, which run this file."""

import argparse
import json
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

import torch
from models import ROWS, gpt, transformer, validation_loss

import gossipgrad

WORKERS = 16
ROW_SECONDS = 0.3  # that a real worker of speed 1 sleeps for each row, as if a GPU computed
TIMEOUT_SECONDS = 1800
FOUR_SPEEDS = (1.0,) * 4 + (1.73,) * 4 + (2.58,) * 4 + (4.72,) * 4
ONE_FAST = (1.0,) * 15 + (4.72,)


class Pool(NamedTuple):
    title: str
    speeds: tuple[float, ...]
    samples: tuple[int, ...]  # of a step, as SamplesOfStep in core/shares.h divides them for batches of 4
    accumulates: bool = True


POOLS = {
    "equal": Pool("equal workers", (2.5,) * WORKERS, (4,) * WORKERS),
    "four-speeds": Pool("four speeds", FOUR_SPEEDS, (1,) * 4 + (3,) * 4 + (4,) * 4 + (8,) * 4),
    "one-fast": Pool("one fast among 15 slow", ONE_FAST, (4,) + (3,) * 14 + (18,)),
    "four-speeds-shrunk": Pool(
        "four speeds, no accumulation", FOUR_SPEEDS, (1,) * 4 + (2,) * 4 + (3,) * 4 + (4,) * 4, accumulates=False
    ),
    "one-fast-shrunk": Pool("one fast among 15 slow, no accumulation", ONE_FAST, (1,) * 15 + (4,), accumulates=False),
}


def train_on_workers(
    bin_dir: Path, pool: str, seed: int, steps: int, rate: float
) -> tuple[float, tuple[int, ...], int]:
    """Trains on the rows of so many of all-reduce's steps, as a job with default settings.

    Returns the validation loss, each worker's median rows of a step, and the steps that the job took.
    """
    with tempfile.TemporaryDirectory() as directory:
        result = Path(directory, "result.json")
        command = [str(bin_dir.resolve() / "ggctl"), "local", "run", f"--workers={len(POOLS[pool].speeds)}"]
        command += ["--set=workers.start_timeout_seconds=600", "--", sys.executable, __file__]
        command += [pool, str(seed), str(steps), str(rate), str(result)]
        subprocess.run(command, cwd=directory, stdout=sys.stderr, timeout=TIMEOUT_SECONDS, check=True)
        loss, samples, taken = json.loads(result.read_text())
    print(f"{pool}, seed {seed}: {loss:.3f} after {taken} steps of {samples} rows", file=sys.stderr, flush=True)
    return loss, tuple(samples), taken


def train(pool: Pool, seed: int, steps: int, rate: float, result: Path) -> None:
    """Runs in each worker."""
    training = transformer(seed, [])
    model = training.model
    optimizer = training.optimizer(list(model.parameters()))
    data = torch.cat([training.batches(step)[0] for step in range(steps)])
    job = gossipgrad.join(model, optimizer)
    loader = job.loader(data, ROWS // WORKERS, global_batch=ROWS if pool.accumulates else None, shuffle=False)
    samples = [0]  # by step
    for _ in job.epochs():
        for rows in loader:
            time.sleep(len(rows) * ROW_SECONDS / pool.speeds[job.local_rank])
            (model(rows) / loader.batches_in_step).backward()
            samples[-1] += len(rows)
            if loader.is_last_of_step:
                optimizer.param_groups[0]["lr"] = rate * gpt.schedule(job.progress)
                torch.nn.utils.clip_grad_norm_(model.parameters(), training.max_norm)
                optimizer.step()
                optimizer.zero_grad()
                samples.append(0)
        medians = job.gather(sorted(samples)[len(samples) // 2])
    job.finish()
    if job.is_writer:
        with torch.no_grad():
            result.write_text(json.dumps([validation_loss(model.eval()), medians, len(samples) - 1]))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pool", choices=POOLS)
    for name, kind in (("seed", int), ("steps", int), ("rate", float), ("result", Path)):
        parser.add_argument(name, type=kind)
    options = parser.parse_args()
    torch.set_num_threads(1)
    train(POOLS[options.pool], options.seed, options.steps, options.rate, options.result)
