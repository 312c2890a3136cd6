# SPDX-License-Identifier: Apache-2.0
"""The runs of main.py as Markdown."""

import importlib
import itertools
import sys
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1]))
results = importlib.import_module("results")
cell, median, ratio = results.cell, results.median, results.ratio

Run = dict[str, Any]
METHODS = {
    "none": "no exchange",
    "allreduce": "allreduce",
    "auto": "tune: auto",
    "auto-gossip": "tune: auto, gossip only",
    "defaults": "defaults",
    "local-sgd": "local-sgd",
    "torch-none": "PyTorch, no exchange",
    "torch-ddp": "DDP",
    "torch-ddp-fp16": "DDP, fp16 hook",
    "torch-periodic": "PyTorch, periodic",
}


def link_name(mbit: int, round_trip_ms: int) -> str:
    return (f"{mbit} Mbit/s" if mbit else "not limited") + (f", {round_trip_ms} ms" if round_trip_ms else "")


def job_tables(runs: list[Run]) -> str:
    """Of one model, size and number of workers."""
    by_case = results.groups(runs, "mbit", "round_trip_ms", "method")

    def figure(link: tuple[int, int], method: str, key: str = "seconds") -> Any:
        return median(by_case.get((*link, method), []), key)

    def slowdown(link: tuple[int, int], method: str) -> Any:
        return ratio(figure(link, method), figure((0, 0), "torch-none" if method.startswith("torch") else "none"))

    links = sorted({key[:2] for key in by_case} - {(0, 0)})
    trained, tuned = [], ("auto", "auto-gossip")
    for link, method in [((0, 0), "none"), ((0, 0), "allreduce"), *itertools.product(links, tuned)]:
        if own := by_case.get((*link, method)):
            accuracy = figure(link, method, "accuracy")
            gap = results.difference(accuracy, figure((0, 0), "allreduce", "accuracy"))
            times = [cell(figure(link, method), ".1f"), cell(slowdown(link, method), ".2f")]
            figures = [cell(figure(link, method, "job_seconds"), ".1f"), cell(accuracy, ".2f"), cell(gap, "+.2f")]
            trained.append(
                [METHODS[method], link_name(*link), len(own), *times, *figures, results.remarks(own, "chosen")]
            )
    headings = (
        "method",
        "link",
        "runs",
        "seconds",
        "slowdown",
        "whole job, s",
        "accuracy, %",
        "vs allreduce",
        "chosen",
    )
    blocks = [results.table(headings, trained)]

    def scaled_cell(link: tuple[int, int], method: str) -> str:
        if (seconds := figure(link, method)) is None:
            return str(results.remarks(by_case.get((*link, method), []), "chosen"))
        own = slowdown(link, method)
        return f"{seconds:.1f} ({cell(own, '.2f') or '-'}; {cell(ratio(own, slowdown(link, 'auto')), '.2f') or '-'})"

    others = [each for each in METHODS if each not in tuned and any((*link, each) in by_case for link in links)]
    if others:
        rows = [[METHODS[method], *(scaled_cell(link, method) for link in links)] for method in others]
        blocks.append("Scaled from a few steps, in seconds (slowdown; gain of `tune: auto` from the exchange alone):")
        blocks.append(results.table(["method", *(link_name(*link) for link in links)], rows))
    if engine := ratio(floor := figure((0, 0), "torch-none"), figure((0, 0), "none")):
        blocks.append(f"PyTorch without any exchange: {floor:.1f} s, scaled. The gain from the engine is {engine:.2f}.")
    return "\n\n".join(blocks)


def tables(runs: list[Run]) -> dict[str, str]:
    keys = "model", "workers", "epochs", "samples", "test_samples"
    jobs = results.groups((run for run in runs if run["part"] == "links"), *keys)
    blocks = [
        f"**{model}, {workers} workers**: {epochs} x {samples:,} samples, tested on {tests:,}\n\n{job_tables(own)}"
        for (model, workers, epochs, samples, tests), own in sorted(jobs.items())
    ]
    return {"links": "\n\n".join(blocks)}
