# SPDX-License-Identifier: Apache-2.0
"""A part's rows as Markdown."""

from bits import BITS
from parts import MBIT, Row

BITS_COLUMNS = (
    ("loss after DDP's steps", "equal_loss", ".3f"),
    ("steps needed", "steps", ".0f"),
    ("final loss", "loss", ".3f"),
    ("step against alone", "step", ".2f"),
    ("seconds", "seconds", ".0f"),
    ("speed against the first", "speedup", ".2f"),
    ("tuned to", "settings", "s"),
)
# of a run that has not reached its loss
BOUNDS = {"steps": "over ", "seconds": "over ", "clock": "over ", "speedup": "under "}
# By part, in the order in which they run: the title, and each column's heading, key and format.
PARTS = {
    "rented": (
        "Time to DDP's loss on a rented pool, 16 workers",
        (
            ("pool", "condition", "s"),
            ("steps", "steps", ".0f"),
            ("final loss", "loss", ".3f"),
            ("DDP's loss", "target", ".3f"),
            ("machines, mean", "machines", ".1f"),
            ("changes", "changes", ".0f"),
            ("restarts", "restarts", ".0f"),
            ("steps lost a change", "steps_lost", ".1f"),
            ("seconds, composed", "composed", ".0f"),
            ("seconds by the clock", "clock", ".0f"),
            ("speed against DDP", "speedup", ".2f"),
        ),
    ),
    "race": (
        "Time to all-reduce's loss, 16 workers",
        (
            ("condition", "condition", "s"),
            ("steps", "steps", ".0f"),
            ("final loss", "loss", ".3f"),
            ("s a step", "step", ".2f"),
            ("seconds", "seconds", ".0f"),
            ("speed against DDP", "speedup", ".2f"),
        ),
    ),
    "bits": (f"Eight workers at {BITS} bits", BITS_COLUMNS),
    "bits_wide": (f"Eight workers at {BITS} bits, width 256", BITS_COLUMNS),
    "kill": (
        f"Cost of a kill, at {MBIT} Mbit/s",
        (
            ("seconds lost", "seconds_lost", ".1f"),
            ("samples never read", "samples_unread", ".0f"),
            ("samples read again", "samples_repeated", ".0f"),
        ),
    ),
}


def markdown(part: str, rows: list[Row]) -> str:
    title, columns = PARTS[part]
    lines = [["method", *(heading for heading, _, _ in columns)], ["---"] * (1 + len(columns))]
    for row in rows:
        if "failed" in row:
            cells = ["failed: " + row["failed"].replace("|", "\\|"), *[""] * (len(columns) - 1)]
        else:
            bounds = BOUNDS if row.get("missed") else {}
            cells = [bounds.get(key, "") + format(row[key], style) if key in row else "" for _, key, style in columns]
        lines.append([row["method"], *cells])
    return f"**{title}**\n\n" + "\n".join(f"| {' | '.join(line)} |" for line in lines)
