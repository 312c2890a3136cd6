# SPDX-License-Identifier: Apache-2.0
"""Draws the README's picture from docs/benchmarks/ggrun.json. It needs matplotlib (bench/pytorch/requirements.txt)."""

import argparse
import json

from matplotlib.figure import Figure
from report import OURS, RECORD, cell, times_to_loss

CAPTION = """Time to DDP's loss on eight machines, in steps of one machine alone. Each link has its own scale.
Composed from simulated step counts and step times on emulated links; local SGD's step is its best case."""


def draw() -> None:
    results = json.loads(RECORD.read_text())
    links = results["times"]
    figure = Figure(figsize=(9, 3), layout="constrained")
    panels = figure.subplots(1, len(links), sharey=True, squeeze=False)[0]
    for axes, (title, link) in zip(panels, links.items(), strict=True):
        times = {name: time.median for name, time in times_to_loss(results["steps"], link).items()}
        colours = ["#0072b2" if name == OURS else "#aaaaaa" for name in times]
        bars = axes.barh(list(times), list(times.values()), color=colours)
        axes.bar_label(bars, [cell(time) for time in times.values()], padding=3)
        axes.set(xticks=[], xlim=(0, 1.55 * max(times.values())))
        axes.set_title(title, loc="left")
        axes.tick_params(left=False)
        axes.spines[["top", "right", "bottom"]].set_visible(False)
    panels[0].invert_yaxis()
    figure.supxlabel(CAPTION, fontsize="medium")
    figure.savefig(RECORD.with_name("time-to-loss.png"), dpi=110)


if __name__ == "__main__":
    argparse.ArgumentParser(description=__doc__).parse_args()
    draw()
