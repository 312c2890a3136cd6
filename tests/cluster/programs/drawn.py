# SPDX-License-Identifier: Apache-2.0
"""A DDP program that saves as a drawn plan says, and assumes a shared disk: BOARD.

BOARD is a directory that the test and all ranks see. It has the plan, the test's orders, and each rank's journal.
Like most programs, this one raises if a file of its newest save is missing or cut, and does not compare the shards.
"""

import json
import logging
import os
import random
import shutil
import sys
import threading
import time
from pathlib import Path

import saver
from saver import RANK, START

BOARD = Path(sys.argv[1])
PLAN = json.loads((BOARD / "plan.json").read_text())
SIZE = int(os.environ["WORLD_SIZE"])
WRITERS = range(SIZE if PLAN["is_sharded"] else 1)
SAVES = Path("saves")
MEETING = BOARD / f"meeting-{START}-{os.environ['MASTER_PORT']}"


def note(**facts):
    with (BOARD / "journal").open("a") as journal:
        journal.write(json.dumps({"start": START, "rank": RANK, **facts}) + "\n")


def barrier(name):
    MEETING.mkdir(exist_ok=True)
    (MEETING / f"{name}-{RANK}").touch()
    while not all((MEETING / f"{name}-{rank}").exists() for rank in range(SIZE)):
        time.sleep(0.01)


def takes_order(name):
    try:
        (BOARD / f"{name}-{RANK}").unlink()
    except FileNotFoundError:
        return False
    return True


def content(step, rank):
    return b"%08d" % step + random.Random(f"{step} {rank}").randbytes(20_000)


def write(path, step):
    path.parent.mkdir(parents=True, exist_ok=True)
    if path.is_relative_to(SAVES) and takes_order("tear"):
        path.write_bytes(content(step, RANK)[:5000])
        raise OSError("the disk is full")
    path.write_bytes(content(step, RANK))


def steps_in(directory):
    """Returns the step of each shard."""
    shards = [(directory / f"shard-{rank}").read_bytes() for rank in WRITERS]
    if any(shard != content(int(shard[:8]), rank) for rank, shard in enumerate(shards)):
        raise EOFError("a shard is cut")
    return [int(shard[:8]) for shard in shards]


def place_of(step):
    return SAVES / ("last" if PLAN["method"] in ("in place", "renamed file") else f"step-{step}")


def write_shard(step):
    shard = place_of(step) / f"shard-{RANK}"
    if PLAN["method"] == "renamed file":
        write(shard.with_suffix(".tmp"), step)
        shard.with_suffix(".tmp").replace(shard)
    elif PLAN["method"] == "renamed directory":
        write(SAVES / "incoming" / shard.name, step)
    else:
        write(shard, step)
    note(wrote=step)


def copy_best(step):
    if RANK == 0 and step == PLAN["best"] and PLAN["copies_best"]:
        shutil.copytree(place_of(step), SAVES / "best", dirs_exist_ok=True)


def write_late(step):
    time.sleep(PLAN["lag_seconds"])
    try:
        write_shard(step)
    except OSError:
        os._exit(1)


def save(step):
    if step == PLAN["best"] and RANK in WRITERS:
        write(Path(f"out/best/shard-{RANK}"), step)
    if RANK == SIZE - 1 and step in PLAN["late"]:
        threading.Thread(target=write_late, args=(step,), daemon=True).start()
    elif RANK in WRITERS:
        write_shard(step)
    barrier(f"saved-{step}")
    if step == PLAN["interval"] and PLAN["method"] == "renamed directory":
        time.sleep(0.3)  # A worker misses a rename in a directory that is only milliseconds old.
    if RANK == 0 and PLAN["method"] == "renamed directory":
        (SAVES / "incoming").rename(place_of(step))
    if RANK == 0:
        note(placed=step)
    copy_best(step)
    if RANK == 0 and PLAN["rotates"]:
        shutil.rmtree(SAVES / f"step-{step - 2 * PLAN['interval']}", ignore_errors=True)


def load():
    numbered = [int(path.name.removeprefix("step-")) for path in SAVES.glob("step-*")]
    place = place_of(max(numbered, default=0))
    if not list(place.glob("shard-?")):
        note(resumed=[0])
        return 0
    steps = steps_in(place)
    has_best = PLAN["copies_best"] and steps[0] > PLAN["best"]
    best = sorted(int(path.read_bytes()[:8]) for path in SAVES.glob("best/shard-?"))
    note(resumed=steps, best=best if has_best else None)
    copy_best(steps[0])
    return steps[0]


if takes_order("fail-before-load"):
    raise ConnectionError("a gateway time-out")
first = load()
if takes_order("fail-after-load"):
    raise ConnectionError("a gateway time-out")
saver.request(op="start", first_step=first)
if PLAN["logs"]:
    SAVES.mkdir(exist_ok=True)
    logging.basicConfig(filename=SAVES / f"progress_{RANK}.txt", level=logging.INFO)
for step in range(first + 1, PLAN["steps"] + 1):
    barrier(step)
    saver.train(1)
    logging.info("step %d", step)
    if RANK == 0:
        note(step=step)
    if takes_order("raise"):
        raise RuntimeError("a passing fault")
    if step % PLAN["interval"] == 0 and step < PLAN["steps"]:
        save(step)
if RANK in WRITERS:
    write(Path(f"out/final/shard-{RANK}"), PLAN["steps"])
