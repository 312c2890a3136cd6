# SPDX-License-Identifier: Apache-2.0
"""Trains the programs of a directory one after another, as further trainings of one job.

    train.py DIRECTORY

It reads DIRECTORY/programs.json. After the Nth program, the worker of each rank writes DIRECTORY/N-RANK.pt.
"""

import json
import sys
import warnings
from pathlib import Path

import torch

import gossipgrad
from gossipgrad._replica.model import Overrides
from gossipgrad._session.connection import connect

sys.path.insert(0, str(Path(__file__).parents[1]))
from oracle.programs import STEPS, Program
from oracle.tasks import Task
from oracle.training import SpoiledTraining, Training


def train(job, training):
    for step in job.steps(STEPS, epochs=2):
        training.take_step(step)
        if step == STEPS - 1:
            replica = training.weights()
    job.finish()
    return {
        "replica": replica,
        "final": training.weights(),
        "changes": training.witness.changes,
        "hooked_copies": training.hooked_copies,
    }


def main(directory):
    # This is what gossipgrad.join() does, but the samples need the rank first, and only the adapters offer a further
    # training.
    session = connect(False)
    for number, fields in enumerate(json.loads((directory / "programs.json").read_text())):
        rank = session.worker.rank
        may_skip_alone = session.worker.hello["sync"] != "gradients"
        program = Program(**fields)
        kind = Training if program.kept_mix == program.kept_update == 1 else SpoiledTraining
        training = kind(Task(program), [rank], may_skip_alone)
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always", gossipgrad.ScriptWarning)
            if number:
                session.begin_next_training()
                session.worker._warned.clear()  # Each program gets its own warnings.
            session.adopt(training.model, training.optimizers, Overrides())
            job = gossipgrad.Job(session)
            record = train(job, training)
        record["warnings"] = [str(each.message) for each in caught if each.category is gossipgrad.ScriptWarning]
        torch.save(record, directory / f"{number}-{rank}.part")
        (directory / f"{number}-{rank}.part").rename(directory / f"{number}-{rank}.pt")
        job.gather(None)  # A failure of the next program must not stop a worker that has yet to write.


if __name__ == "__main__":
    main(Path(sys.argv[1]))
