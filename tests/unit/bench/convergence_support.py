# SPDX-License-Identifier: Apache-2.0
"""Tables and rows as `scripts/bench convergence` makes them, without a run."""
import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "bench/convergence"))
sys.path.insert(1, str(ROOT / "bench"))
import plans  # noqa: E402
import rows  # noqa: E402
import runs  # noqa: E402

SCOPE = plans.Scope(workers=(4, 8), epochs=5, seeds=3)
DIVERGED = "step 9: the training loss is nan: training has diverged"


def source(version="1.0-new", command="scripts/bench convergence"):
    return {"command": command, "version": version, "date": "2026-01-02", "machine": "a CPU, 2 cores"}


def row_of(settings, exit_code=0, accuracy=0.9, extra=(), reason=DIVERGED):
    row = {"settings": settings, "set": list(extra), "exit_code": exit_code,
           **dict.fromkeys(runs.KEEP), "test_accuracy": accuracy, "replica_accuracy": [accuracy],
           "sent_bytes_per_step": 10.0, "messages_per_step": 1.0, "comm_wait_ratio": 0.5, "consensus_distance": 0.25,
           "samples_per_second": 1.0, "skipped_exchanges": 0, "ring_wait_ratio": 0.25,
           "curve": [{"epoch": 1, "test_accuracy": 0.5}, {"epoch": 2, "test_accuracy": accuracy}]}
    if exit_code:
        row["reason"] = reason
    return row


def methods_table(names=("none", "gosgd"), scope=SCOPE, linear=True, **more):
    return rows.Rows("methods", plans.methods(scope, names), scope.set, linear=linear, **more)


def measure_all(table_list, outcome, most=10**6):
    """Measures until nothing is due or `most` runs were made; returns the settings in that order."""
    made = []
    while len(made) < most:
        left = rows.due(table_list)
        if not left:
            break
        table, settings = left[0]
        table.put(row_of(settings, exit_code=outcome(settings), extra=table.extra), source())
        made.append((table.name, settings))
    return made


def fails(method, workers, seeds):
    """Linear runs only."""
    return lambda s: 8 if (s["method"], s["workers"]) == (method, workers) and s["train.seed"] in seeds else 0
