# SPDX-License-Identifier: Apache-2.0
"""Fine-tunes a pretrained language model at a small rate on real workers, as a job and under DDP.

docs/benchmarks/quality.md has the method. It needs about 10 GB of memory, and downloads the model.
"""

import argparse
import json
import subprocess
import sys
import tempfile
from collections.abc import Iterable
from pathlib import Path

import torch
import torch.distributed as dist
from models import FINE_TUNING, gpt, tokens

import gossipgrad

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "bench"))
import provenance  # type: ignore[import-not-found]  # noqa: E402

WORKERS, STEPS, RATE = 8, 60, 1e-5
TIMEOUT_SECONDS = 1800


def train(library: str, result: Path) -> None:
    """Runs in each worker. Rank 0 writes the validation loss, and how far the weights have moved."""
    training = FINE_TUNING.build(1, [])
    model = training.model
    weights = [weight for weight in model.parameters() if weight.requires_grad]
    start = torch.nn.utils.parameters_to_vector(weights).detach()
    optimizer = training.optimizer(weights)
    steps: Iterable[int] = range(STEPS)
    if library == "ddp":
        dist.init_process_group("gloo")
        rank = dist.get_rank()
        training_model: torch.nn.Module = torch.nn.parallel.DistributedDataParallel(model)
    else:
        job = gossipgrad.join(model, optimizer)
        rank, training_model, steps = job.rank, model, job.steps(STEPS, epochs=1)
    for step in steps:
        optimizer.param_groups[0]["lr"] = RATE * gpt.schedule(step / STEPS)
        optimizer.zero_grad()
        training_model(training.batches(step)[0][rank::WORKERS]).backward()
        optimizer.step()
    if library == "ddp":
        dist.destroy_process_group()
    else:
        job.finish()
    if rank == 0:
        with torch.no_grad():
            moved = torch.nn.utils.parameters_to_vector(weights) - start
            torch.save({"loss": FINE_TUNING.evaluate(model), "moved": moved}, result)


def compare(bin_dir: Path, directory: Path) -> str:
    tokens()  # One process downloads.
    with torch.no_grad():
        first_loss = FINE_TUNING.evaluate(FINE_TUNING.build(1, []).model)
    launchers = {
        "ddp": [sys.executable, "-m", "torch.distributed.run", "--standalone", "--local-addr=127.0.0.1"],
        "job": [str(bin_dir / "ggctl"), "local", "run", "-o", "json", f"--workers={WORKERS}"],
    }
    launchers["ddp"] += [f"--nproc-per-node={WORKERS}"]
    # On shared cores, workers must not pass for stragglers.
    launchers["job"] += ["--set=exchange.adaptive_deadline=false", "--set=exchange.deadline_seconds=60"]
    launchers["job"] += ["--set=workers.start_timeout_seconds=600", "--", sys.executable]
    outputs = {}
    for library, launcher in launchers.items():
        command = [*launcher, __file__, "--worker", library, str(directory / library)]
        outputs[library] = subprocess.check_output(command, timeout=TIMEOUT_SECONDS)
    ddp, job = (torch.load(directory / library) for library in launchers)
    bits = 8 * json.loads(outputs["job"])["sent_bytes_per_step"] / len(job["moved"])
    ratio = job["moved"].norm() / ddp["moved"].norm()
    cosine = torch.cosine_similarity(job["moved"].double(), ddp["moved"].double(), 0)
    return "\n".join(
        [
            "| model | validation loss | bits sent | movement against DDP's | its cosine |",
            "| --- " * 5 + "|",
            f"| pretrained | {first_loss:.3f} | | | |",
            f"| DDP | {ddp['loss']:.3f} | {64 * (WORKERS - 1) / WORKERS:.0f} | 1.00 | 1.00 |",
            f"| GossipGraD, defaults | {job['loss']:.3f} | {bits:.0f} | {ratio:.2f} | {cosine:.2f} |",
        ]
    )


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/bench fine-tune", description=__doc__)
    parser.add_argument("--bin", type=Path, default=ROOT / "build/release/bin", help=argparse.SUPPRESS)
    parser.add_argument("--worker", nargs=2, help=argparse.SUPPRESS)
    options = parser.parse_args()
    torch.set_num_threads(1)
    if options.worker:
        train(options.worker[0], Path(options.worker[1]))
        return
    entry = provenance.Source(options.bin, ROOT).entry(provenance.command_line("fine-tune"))
    with tempfile.TemporaryDirectory() as directory:
        print(f"{compare(options.bin, Path(directory))}\n\n{provenance.in_words([entry])}")


if __name__ == "__main__":
    main()
