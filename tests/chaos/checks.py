# SPDX-License-Identifier: Apache-2.0
"""What must be true of a job that was hurt, and of its cluster. Each check returns its problems as texts."""
import collections
import pathlib
import re
import time

import logs

IDLE_PATIENCE = 15  # seconds
FLAWS_OF_DISKS = ("full-disk", "bad-disk")


def of_result(status, plan):
    expected = "Cancelled" if plan.moment == "cancel" else "Succeeded"
    if status["state"] != expected:
        return [f"{status['state']}, not {expected}: {status['reason']}"]
    return [] if plan.moment == "cancel" else _of_success(status, plan.epochs)


def nobody_could_write(status, plan, daemons, records_of):
    """Whether the job has rightly failed for want of its model: each who had finished was ended by us, has a bad disk, or was lost to the
    coordinator since. `records_of`: name of a daemon -> its log."""
    def could_not(worker):
        name = worker["name"]
        own = [daemon for daemon in daemons if daemon.name == name]
        if any(daemon.process.pid == worker["pid"] and daemon.dismissed_at is not None for daemon in own):
            return True
        if plan.flaws.get(name) in FLAWS_OF_DISKS and own[0].process.pid == worker["pid"]:
            return True
        finished = max(logs.moment(record["time"]) for record in records_of[name] if record["message"] == "job finished")
        return any(record["message"].startswith(f"worker {name} was lost") and logs.moment(record["time"]) >= finished
                   for record in records_of["coordinator"])

    return (status["state"] == "Failed" and "the trained model was not written" in status["reason"]
            and all(could_not(worker) for worker in status["workers"] if worker.get("rank") is not None))


def _of_success(status, epochs):
    finished = [worker["name"] for worker in status["workers"] if worker.get("rank") is not None]
    if not finished:
        return ["succeeded, and nobody has finished"]
    problems = []
    accuracies = (status.get("result") or {}).get("replica_accuracy") or []
    if len(accuracies) != len(finished):
        problems.append(f"{len(finished)} workers have finished, and there are {len(accuracies)} accuracies")
    curve = [point["epoch"] for point in (status.get("progress") or {}).get("curve", [])]
    # Who joined later does not know the epochs before.
    joined = logs.joined(status["events"])
    first = curve[0] if curve and joined.issuperset(finished) else 1
    if curve != list(range(first, epochs + 1)):
        problems.append(f"the curve has {len(curve)} of {epochs} epochs: {curve[:3]} to {curve[-3:]}")
    return problems


def of_model(status, plan, folder):
    """A job that has succeeded has left its model."""
    output = plan.settings.get("model.output", "").replace("FOLDER", str(folder))
    if not output or status["state"] != "Succeeded" or pathlib.Path(output).is_file():
        return []
    return [f"{output} is not there, and the job has succeeded: {status['reason']}"]


def of_workers_after(cluster):
    """Those who live must be free for the next job soon."""
    patience = IDLE_PATIENCE * cluster.programs.slow
    deadline = time.monotonic() + patience
    while time.monotonic() < deadline:
        states = cluster.states()
        busy = [name for name in cluster.well() if states.get(name) != "idle"]
        if not busy:
            return []
        time.sleep(0.3)
    return [f"{name} is not idle {patience} s after the job: {states.get(name, 'unknown')}" for name in busy]


def ended_by_themselves(cluster):
    return [f"{daemon.name} ended by itself with {daemon.process.returncode}" for daemon in cluster.daemons
            if not daemon.runs() and daemon.dismissed_at is None]


def of_sanitizers(cluster):
    """What the sanitizers of daemons that are built with them have found, each place once."""
    found = collections.Counter()
    for name in ("coordinator", *cluster.workers):
        found.update(re.findall(r"^SUMMARY: (\w+Sanitizer: .*)", cluster.log_of(name).read_text(errors="replace"), re.MULTILINE))
    return [f"{summary} ({count} times)" for summary, count in found.most_common()]
