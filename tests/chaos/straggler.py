# SPDX-License-Identifier: Apache-2.0
"""A job with one worker that is five times slower: it must be named, and every sample must be read. scripts/bench stragglers measures
the cost. Steps sleep instead of computing, so that eight workers on a few cores are not each other's stragglers."""
import json
import shutil
import time

import audit
import ledger
import target
import trial

WORKERS, SLOW_WORKER, FACTOR = 8, 3, 5
STEP_MILLISECONDS, STEPS, BATCH = 50, 300, 8
SETTINGS = {
    "data.format": "synthetic", "data.shape": "[1,8,8]", "data.train_samples": WORKERS * STEPS * BATCH, "data.test_samples": 80,
    "data.exchange": "ring", "model.name": "mlp", "model.hidden": "[32]", "train.epochs": 4, "train.batch_size": BATCH,
    "workers.min": WORKERS, "workers.max": WORKERS, "workers.threads": 1}


def run(args, folder):
    """The exit code."""
    settings = {**SETTINGS, **{name: value.replace("FOLDER", str(folder)) for name, value in args.straggler}}
    job = ledger.Job(*(int(settings[name]) for name in ("data.train_samples", "train.epochs", "train.batch_size")),
                     settings["data.exchange"] == "ring")
    seconds = trial.PATIENCE + job.epochs * job.samples / (job.batch * WORKERS) * FACTOR * STEP_MILLISECONDS / 1000
    with target.Target(folder, args.programs, folder / "cache") as cluster:
        cluster.start_coordinator()
        for number in range(WORKERS):
            cluster.add_worker(f"sample=sleep({STEP_MILLISECONDS / BATCH * (FACTOR if number == SLOW_WORKER else 1)})")
        cluster.submit(settings)
        deadline = time.monotonic() + seconds * args.programs.slow
        while (status := cluster.job() or {}).get("state") not in trial.OVER and time.monotonic() < deadline:
            time.sleep(1)
    if status.get("state") != "Succeeded":
        raise target.Broken(f"{status.get('state')}, not Succeeded: {status.get('reason')}; logs: {folder}")
    found = audit.judge(folder, job)
    problems = found.problems + [f"epoch {epoch}: {len(samples)} samples are {cause}" for epoch, cause, samples in found.unread]
    named = [event for event in status["events"] if event["reason"] in ("Shares", "SetAside", "Straggler")]
    messages = [event["message"] for event in named]
    if not any(f"w{SLOW_WORKER}" in message for message in messages):
        problems.append(f"no event names w{SLOW_WORKER} as slow")
    if args.output == "json":
        print(json.dumps({"named": messages, "samples": found.totals, "problems": problems, "logs": str(folder)}, indent=2))
    else:
        print(*messages, *(f"{count} samples {cause}" for cause, count in found.totals.items()), *problems[:10], sep="\n")
        if problems or args.keep:
            print(f"Logs: {folder}")
    if not (problems or args.keep):
        shutil.rmtree(folder)
    return int(bool(problems))
