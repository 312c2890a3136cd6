# SPDX-License-Identifier: Apache-2.0
"""Draws the part `faults` from the benchmark's JSON file:   plot.py RESULTS PICTURE"""

import json
import sys
from pathlib import Path

from matplotlib.figure import Figure
from matplotlib.lines import Line2D

MARKS = {"killed_at": ("X", "a worker is killed"), "slowed_at": ("v", "a worker becomes five times slower")}
COLOURS = ("#0072b2", "#d55e00", "#666666")  # apart for the colour-blind too


def draw(results: Path, picture: Path) -> None:
    figure = Figure(figsize=(8, 3.2), layout="constrained")
    axes = figure.subplots()
    handles = []
    for row, colour in zip(json.loads(results.read_text())["faults"]["rows"], COLOURS, strict=True):
        label = f"{row['method']}: {row['seconds']:.0f} s, validation loss {row['loss']:.2f}"
        handles += axes.plot(*zip(*row["curve"], strict=True), color=colour, label=label)
        for key, (marker, _) in MARKS.items():
            _, nearest = min((abs(point[0] - row[key]), point) for point in row["curve"])
            axes.plot(*nearest, marker, color=colour, markersize=8)
    handles += [Line2D([], [], color="black", marker=mark, linestyle="", label=text) for mark, text in MARKS.values()]
    axes.legend(handles=handles, frameon=False)
    axes.set(xlabel="seconds", ylabel="training loss", xlim=0, ylim=(None, 3.2))
    axes.spines[["top", "right"]].set_visible(False)
    figure.savefig(picture, dpi=110)


if __name__ == "__main__":
    draw(Path(sys.argv[1]), Path(sys.argv[2]))
