# SPDX-License-Identifier: Apache-2.0
"""Judges the ledger of a job again, from the folder that scripts/chaos has kept of it. Prints JSON, with the index of each sample that
nobody is known to have read. Exit codes: 0 every sample is accounted for, 1 not, 2 the command line is wrong."""
import argparse
import dataclasses
import json
import pathlib
import sys

import ledger
import logs

JOB_FILE = "ledger-job.json"


def ledger_of(folder):
    job = ledger.Job(**json.loads((folder / JOB_FILE).read_text()))
    return ledger.Ledger({log.stem: logs.records(log) for log in sorted(folder.glob("w*.log"))}, job)


def judge(folder, job):
    """ledger_of, with the job noted for a later audit."""
    (folder / JOB_FILE).write_text(json.dumps(dataclasses.asdict(job)))
    return ledger_of(folder)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=pathlib.Path)
    folder = parser.parse_args().folder
    if not (folder / JOB_FILE).is_file():
        parser.error(f"{folder} has no {JOB_FILE}: name the folder of one job that has succeeded")
    found = ledger_of(folder)
    unread = [{"epoch": epoch, "cause": cause, "samples": samples.indices()} for epoch, cause, samples in found.unread]
    print(json.dumps({"problems": found.problems, "totals": found.totals, "unread": unread}))
    return int(bool(found.problems))


if __name__ == "__main__":
    sys.exit(main())
