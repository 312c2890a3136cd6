# SPDX-License-Identifier: Apache-2.0
"""Draws the curves of a part from the benchmark's JSON file:   plot.py RESULTS PART PICTURE"""

import json
import sys
from pathlib import Path

from matplotlib.figure import Figure
from matplotlib.lines import Line2D

MARKS = {"killed_at": ("X", "a worker is killed"), "slowed_at": ("v", "a worker becomes five times slower")}
# Apart for the colour-blind too.
COLOURS = {"GossipGraD": "#0072b2", "DDP": "#d55e00", "torchft": "#666666"}


def draw(results: Path, part: str, picture: Path) -> None:
    figure = Figure(figsize=(8, 3.2), layout="constrained")
    axes = figure.subplots()
    handles = []
    rows = [row for row in json.loads(results.read_text())[part]["rows"] if "curve" in row]
    marks = {key: mark for key, mark in MARKS.items() if key in rows[0]}
    for row in sorted(rows, key=lambda row: row["seconds"]):
        colour = next(colour for name, colour in COLOURS.items() if row["method"].startswith(name))
        label = f"{row['method']}: {row['seconds']:.0f} s, validation loss {row['loss']:.2f}"
        handles += axes.plot(*zip(*row["curve"], strict=True), color=colour, label=label)
        for key, (marker, _) in marks.items():
            _, nearest = min((abs(point[0] - row[key]), point) for point in row["curve"])
            axes.plot(*nearest, marker, color=colour, markersize=8)
    handles += [Line2D([], [], color="black", marker=mark, linestyle="", label=text) for mark, text in marks.values()]
    axes.legend(handles=handles, frameon=False)
    axes.set(xlabel="seconds", ylabel="training loss", xlim=0, ylim=(None, 3.2))
    axes.spines[["top", "right"]].set_visible(False)
    figure.savefig(picture, dpi=110)


if __name__ == "__main__":
    draw(Path(sys.argv[1]), sys.argv[2], Path(sys.argv[3]))
