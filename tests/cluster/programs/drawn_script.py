# SPDX-License-Identifier: Apache-2.0
"""A gossiping script whose rank 0 saves as a drawn plan says, and assumes a shared disk: BOARD.

BOARD is as for drawn.py. The journal gets the files that each new writer finds, and each change before and after it.
"""

import json
import os
import random
import sys
import time
import zlib
from pathlib import Path

import gossiper

BOARD = Path(sys.argv[1])
PLAN = json.loads((BOARD / "plan.json").read_text())
OUT = Path(PLAN["directory"])
HURRY = BOARD / "hurry"  # The faults are over, so the job may end.
LOG = OUT / PLAN["log"]


def note(**facts):
    with (BOARD / "journal").open("a") as journal:
        journal.write(json.dumps({"machine": os.environ["MACHINE"], **facts}) + "\n")


def takes_order(name):
    try:
        (BOARD / name).unlink()
    except FileNotFoundError:
        return False
    return True


def version_of(content):
    return f"{len(content)}-{zlib.crc32(content):x}"


def content_of(step, size=2000):
    """Differs between two starts that save the same step."""
    return random.Random(f"{step} {os.getpid()}").randbytes(size)


def write(path, content):
    path.parent.mkdir(parents=True, exist_ok=True)
    if PLAN["renames"]:
        partial = path.with_name(f".{path.name}")
        partial.write_bytes(content)
        note(path=str(path), may_be=[version_of(content)])
        partial.replace(path)
    else:
        half = content[: len(content) // 2]
        note(path=str(path), may_be=[version_of(each) for each in (b"", half, content)])
        with path.open("wb", buffering=0) as file:
            file.write(half)
            time.sleep(PLAN["write_seconds"])
            file.write(content[len(half) :])
    note(path=str(path), now=version_of(content))


def delete(directory):
    for path in list(directory.iterdir()):
        note(path=str(path), may_be=[None])
        path.unlink()
        note(path=str(path), now=None)
    directory.rmdir()


class Writer:
    def __init__(self):
        own = ("best.pt", "config.json", "status.json", PLAN["log"], "checkpoint-*/[!.]*")
        paths = [path for pattern in own for path in OUT.glob(pattern)]
        note(found={str(path): version_of(path.read_bytes()) for path in paths})
        self.lines = LOG.read_bytes() if LOG.exists() else b""
        self.log = None
        self.knows_best = PLAN["tracks_best"]

    def append(self, line):
        self.lines += line
        note(path=str(LOG), may_be=[version_of(self.lines.removesuffix(line)), version_of(self.lines)])
        OUT.mkdir(exist_ok=True)
        self.log = self.log or LOG.open("ab", buffering=0)
        self.log.write(line)
        if not PLAN["holds_log_open"]:
            self.log.close()
            self.log = None
        note(path=str(LOG), now=version_of(self.lines))

    def save(self, step):
        if step in PLAN["best"] or not self.knows_best:
            write(OUT / "best.pt", content_of(step, PLAN["best_bytes"]))
            self.knows_best = True
        for name in "model.pt", "optimizer.pt":
            write(OUT / f"checkpoint-{step:04}" / name, content_of(f"{name} {step}"))
        for directory in sorted(OUT.glob("checkpoint-*"))[: -PLAN["keeps"]]:
            delete(directory)

    def end_step(self, step):
        self.append(b"step %d\n" % step)
        if PLAN["has_status"]:
            write(OUT / "status.json", content_of(step, 100))
        if step % PLAN["interval"] == 0:
            self.save(step)


if takes_order("fail-before-join"):
    gossiper.fail("a gateway time-out")
writer = Writer() if gossiper.HELLO["rank"] == 0 else None
if writer:
    write(OUT / "config.json", b"{}")
for answer in gossiper.steps(PLAN["steps"]):
    if takes_order("fail-in-step"):
        gossiper.fail(f"a passing fault in process {os.getpid()}")
    writer = (writer or Writer()) if answer["rank"] == 0 else None
    if HURRY.exists() and (answer["step"] + 1) % (50 * PLAN["interval"]):
        continue
    if writer:
        writer.end_step(answer["step"] + 1)
        note(step=answer["step"] + 1, size=answer["size"])
    time.sleep(PLAN["step_seconds"])
if gossiper.request(op="finish")["rank"] == 0:
    writer = writer or Writer()
    write(OUT / "final.pt", content_of("final"))
