# SPDX-License-Identifier: Apache-2.0
"""What a worker that is five times slower costs the others: one job with equal workers, and the same with a slow one, epoch by epoch.
Steps sleep instead of computing, so that eight workers on a few cores are not each other's stragglers."""
import json
import shutil
import time

import cluster as clusters
import logs
import trial

WORKERS, SLOW_WORKER, FACTOR = 8, 3, 5
STEP_MILLISECONDS, STEPS, BATCH = 50, 300, 8
SETTINGS = {
    "data.format": "synthetic", "data.shape": "[1,8,8]", "data.train_samples": WORKERS * STEPS * BATCH, "data.test_samples": 80,
    "model.name": "mlp", "model.hidden": "[32]", "train.epochs": 4, "train.batch_size": BATCH, "exchange.adaptive_deadline": "true",
    "workers.min": WORKERS, "workers.max": WORKERS, "workers.threads": 1}


def _epoch_seconds(log):
    """From the beginning of each epoch to that of the next, or to the end of the job: meetings for checkpoints count."""
    begun = {}
    for record in logs.records(log):
        if record["message"] in ("samples dealt", "job finished"):
            begun.setdefault(record.get("epoch"), logs.moment(record["time"]))
    moments = list(begun.values())
    return [round(end - begin, 2) for begin, end in zip(moments, moments[1:])]


def _train(args, folder, factor):
    """(seconds of each epoch for a healthy worker, who was named as a straggler)"""
    folder.mkdir()
    with clusters.Cluster(folder, args.programs, folder / "cache") as cluster:
        cluster.start_coordinator()
        for number in range(WORKERS):
            cluster.add_worker(f"step=sleep({STEP_MILLISECONDS * (factor if number == SLOW_WORKER else 1)})")
        cluster.submit({**SETTINGS, **{name: value.replace("FOLDER", str(folder)) for name, value in args.straggler}})
        while (status := cluster.job() or {}).get("state") not in trial.OVER:
            time.sleep(2)
    if status["state"] != "Succeeded":
        raise clusters.Broken(f"{status['state']}: {status['reason']}; logs: {folder}")
    return _epoch_seconds(cluster.log_of("w0")), [event["message"] for event in status["events"] if event["reason"] == "Straggler"]


def run(args, folder):
    """The exit code."""
    alike, _ = _train(args, folder / "alike", 1)
    slowed, named = _train(args, folder / "slowed", FACTOR)
    if not args.keep:
        shutil.rmtree(folder)
    lost = [round(100 * (1 - before / after), 1) for before, after in zip(alike, slowed)]
    if args.output == "json":
        print(json.dumps({"epoch_seconds": {"alike": alike, "slowed": slowed}, "percent_of_pace_lost": lost, "named": named}, indent=2))
        return 0
    for epoch, (before, after, percent) in enumerate(zip(alike, slowed, lost), 1):
        print(f"Epoch {epoch}: {after} s instead of {before} s, {percent} % of the pace lost")
    print(*named or ["Nobody was named as a straggler"], sep="\n")
    return 0
