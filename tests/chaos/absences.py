# SPDX-License-Identifier: Apache-2.0
"""What a coordinator that is away costs the workers of a running job: the mean duration of a step with it, without it, with it again, and
so on. Each time without it is compared with those before and after, so that a machine that is slower for a while is so for both."""
import json
import re
import shutil
import signal
import statistics
import sys
import time
import urllib.request

import target

WORKERS = 2
SPAN = 2  # seconds
# Steps of a few milliseconds, and nothing else in between: no evaluation, no end of an epoch.
SETTINGS = {
    "data.format": "synthetic", "data.shape": "[1,28,28]", "data.train_samples": 400000, "data.test_samples": 100, "data.exchange": "none",
    "model.name": "mlp", "model.hidden": "[1024]", "learning_rate.base": 0.001, "train.epochs": 100000, "train.batch_size": 64,
    "train.evaluate_every_epochs": 0, "workers.min": WORKERS, "workers.max": WORKERS, "workers.threads": 1}


class Pace:
    """Reads the workers' own histogram of step durations."""

    def __init__(self, cluster):
        self.pages = [json.loads((cluster.folder / f"{name}.json").read_text())["http"] for name in cluster.workers]
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def _totals(self):
        """Steps of all workers together, and seconds in them."""
        text = "".join(self.opener.open(f"http://{page}/metrics", timeout=10).read().decode() for page in self.pages)
        return [sum(map(float, re.findall(rf"^gossipgrad_step_duration_seconds_{what}\S* (\S+)", text, re.MULTILINE)))
                for what in ("count", "sum")]

    def next(self):
        """Milliseconds that a step takes, on the average of the next few seconds."""
        before = self._totals()
        time.sleep(SPAN)
        after = self._totals()
        return 1000 * (after[1] - before[1]) / (after[0] - before[0])


def _measure(cluster, count):
    """(with the coordinator, without it): one more of the former."""
    cluster.start_coordinator()
    for _ in range(WORKERS):
        cluster.add_worker()
    cluster.submit(SETTINGS)
    while len(cluster.members(with_model=True)) < WORKERS or cluster.job()["progress"]["step"] < 100:
        time.sleep(0.1)
    pace = Pace(cluster)
    there, away = [pace.next()], []
    for _ in range(count):
        cluster.coordinator.end(signal.SIGKILL)
        away.append(pace.next())
        cluster.start_coordinator()
        while len(cluster.members()) < WORKERS or "absent" in cluster.states().values():
            time.sleep(0.1)
        there.append(pace.next())
        print(f"with it {there[-2]:.3f} ms, without {away[-1]:.3f}, with it again {there[-1]:.3f}", file=sys.stderr, flush=True)
    return there, away


def _spread(ratios):
    lower, median, upper = statistics.quantiles(ratios, n=4, method="inclusive")
    return {"median": round(median, 4), "middle_half": [round(lower, 4), round(upper, 4)]}


def run(args, folder):
    """The exit code."""
    with target.Target(folder, args.programs, folder / "cache") as cluster:
        there, away = _measure(cluster, args.absences)
    shutil.rmtree(folder)
    found = {
        "workers": WORKERS, "absences": len(away), "seconds_each": SPAN,
        "milliseconds_of_a_step": {"with": round(statistics.median(there), 3), "without": round(statistics.median(away), 3)},
        # Of two spans with the coordinator: what is noise.
        "without_to_with": _spread([2 * gone / sum(around) for gone, around in zip(away, zip(there, there[1:]))]),
        "with_to_with": _spread([after / before for before, after in zip(there, there[1:])])}
    if args.output == "json":
        print(json.dumps(found, indent=2))
        return 0
    for title, name in (("Step without the coordinator, compared with one with it", "without_to_with"), ("The same with it both times", "with_to_with")):
        median, (lower, upper) = found[name].values()
        print(f"{title}: {median:.3f} times as long (half of the times between {lower:.3f} and {upper:.3f})")
    return 0
