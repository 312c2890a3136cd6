# SPDX-License-Identifier: Apache-2.0
"""Makes FSDP's tables in docs/benchmarks/ggrun.md from the runs of main.py."""

import importlib
import itertools
import math
import statistics
import sys
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "bench"))
results = importlib.import_module("results")

STEPS: int = importlib.import_module("coded.recipe").DDP_STEPS
LINK_BITS = 8  # For each parameter and step.
PROCESSES = 2  # On each machine.
GATHERED_BITS = 16 * 1.9  # The backward pass gathers the blocks again, which have nine tenths of the weights.
IDEAL_BITS = {"float32": GATHERED_BITS + 32, "bfloat16": GATHERED_BITS + 16}  # By the gradients' type.
Run = dict[str, Any]


def later_half(values: list[float]) -> list[float]:
    return values[len(values) // 2 :]


def settled(values: list[float]) -> float:
    return statistics.median(later_half(values))


def steps_until(target: float, losses: dict[str, float]) -> float:
    """Interpolates between two evaluations. It returns infinity if the run does not get there."""
    curve = [(int(step), loss) for step, loss in losses.items() if step.isdigit()]
    for (step, loss), (next_step, next_loss) in itertools.pairwise(curve):
        if loss <= target:
            return step
        if next_loss <= target:
            return step + (next_step - step) * (loss - target) / (loss - next_loss)
    return math.inf


def paired_losses(runs: list[Run], machines: int, bits: float) -> list[tuple[Run, Run]]:
    """Returns torchrun's and ggrun's losses for each seed."""
    found = {(run["machines"], run["bits"]): run["losses"] for run in runs if run["part"] == "loss"}
    return list(zip(found.get((2, 0), []), found.get((machines, bits), []), strict=False))


def steps_needed(pairs: list[tuple[Run, Run]]) -> list[float]:
    return [steps_until(exact[str(STEPS)], ours) for exact, ours in pairs]


def by_seed(values: list[float]) -> str:
    return f"{statistics.mean(values):.3f} ({', '.join(f'{each:.3f}' for each in values)})"


def loss_column(pairs: list[tuple[Run, Run]]) -> dict[str, str]:
    column = {}
    for name, key in {"Last weights": "last", "Averaged weights": str(STEPS)}.items():
        column[f"{name}: torchrun, nats"] = by_seed([exact[key] for exact, _ in pairs])
        column[f"{name}: ggrun above it"] = by_seed([ours[key] - exact[key] for exact, ours in pairs])
    return column | {"ggrun's steps to torchrun's loss": ", ".join(f"{each:.0f}" for each in steps_needed(pairs))}


def time_column(runs: list[Run], run: Run) -> dict[str, str]:
    ours = run["ggrun"]
    bits = statistics.mode(later_half(ours["bits"]))
    step = {name: settled(run[name]["seconds"]) for name in ("unlimited", "torchrun", "ggrun")}
    sent = {name: 8 * settled(run[name]["bytes"]) / ours["parameters"] for name in step}
    steps = statistics.median(steps_needed(paired_losses(runs, run["machines"], bits)) or [math.nan])
    untimed = steps - len(ours["seconds"])
    seconds = sum(ours["seconds"]) + untimed * step["ggrun"]
    total_bits = 8 * sum(ours["bytes"]) / ours["parameters"] + untimed * sent["ggrun"]

    def gains(step_seconds: float, step_bits: float) -> str:
        if math.isnan(steps):
            return f"needs the loss with --bits {bits}"
        return f"{STEPS * step_seconds / seconds:.1f}; {STEPS * step_bits / total_bits:.1f}"

    column = {
        "Link, Mbit/s": f"{run['mbit']:.2f}",
        "Step without a limit, s": f"{step['unlimited']:.2f}",
        "Step of torchrun; ggrun, s": f"{step['torchrun']:.2f}; {step['ggrun']:.2f}",
        "Bits sent a parameter and step: torchrun; ggrun": f"{sent['torchrun']:.1f}; {sent['ggrun']:.1f}",
        "Width that ggrun chose, bits": str(bits),
        "Time to the loss: torchrun; ggrun, s": f"{STEPS * step['torchrun']:,.0f}; {seconds:,.0f}",
        "**Times sooner; times fewer bytes**": gains(step["torchrun"], sent["torchrun"]),
    }
    for dtype, whole in IDEAL_BITS.items():
        ring = whole * (1 - 1 / (PROCESSES * run["machines"]))
        column[f"The same against an ideal ring, {dtype} gradients"] = gains(step["unlimited"] * ring / LINK_BITS, ring)
    return column


def memory_column(run: Run) -> dict[str, str]:
    steps = run["steps"]
    return {
        "Peak memory of a rank, GB": f"{steps[-1]['peak_bytes'] / 1e9:.2f}",
        "Sent in each step, GB": ", ".join(f"{step['bytes'] / 1e9:.2f}" for step in steps),
        "Loss in each step": ", ".join(f"{step['loss']:.2f}" for step in steps),
    }


def side_by_side(columns: dict[str, dict[str, str]]) -> str:
    rows = [[name, *(column[name] for column in columns.values())] for name in next(iter(columns.values()), {})]
    return str(results.table(["Figure", *columns], rows))


def tables(runs: list[Run]) -> dict[str, str]:
    parts: dict[str, dict[str, dict[str, str]]] = {"time": {}, "loss": {}, "memory": {}}
    for run in sorted(runs, key=lambda run: (run["machines"], run.get("bits", 0))):
        if run["part"] == "time":
            parts["time"][f"{run['machines']} machines"] = time_column(runs, run)
        elif run["part"] == "memory":
            parts["memory"][f"ggrun, {run['bits']} bits" if run["bits"] else "torchrun"] = memory_column(run)
        elif run["bits"] and (pairs := paired_losses(runs, run["machines"], run["bits"])):
            parts["loss"][f"{run['machines']} machines, {run['bits']} bits"] = loss_column(pairs)
    return {part: side_by_side(columns) for part, columns in parts.items()}
