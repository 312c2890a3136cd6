# SPDX-License-Identifier: Apache-2.0
"""What came of all jobs, as text or JSON."""
import collections
import dataclasses
import json
import math
import statistics

import ledger

TOLERANCE = 0.005  # of accuracy, 0..1


def accuracy_lost(outcome, outcomes):
    """What a disturbed job has lost against the mean of those that were left alone, if that is too much."""
    alone = [other.accuracy for other in outcomes if not other.strikes and other.accuracy is not None]
    if outcome.accuracy is None or not alone:
        return []  # another problem, or nobody to compare with
    reference = sum(alone) / len(alone)
    if outcome.accuracy >= reference - TOLERANCE:
        return []
    return [f"accuracy {outcome.accuracy:.4f}, and {reference:.4f} where nobody disturbed"]


def line(outcome):
    """One job."""
    faults = ", ".join(f"{strike.kind} {strike.whom}" for strike in outcome.strikes) or "no fault"
    return (f"{'BAD' if outcome.problems else 'ok '} seed {outcome.seed}: {outcome.method}, hurt at {outcome.moment}: {outcome.state} "
            f"after {outcome.seconds:.0f} s" + (f", accuracy {outcome.accuracy:.4f}" if outcome.accuracy is not None else "") + f"; {faults}")


def summary(outcomes):
    accuracies = {name: [outcome.accuracy for outcome in outcomes if outcome.accuracy is not None and bool(outcome.strikes) == hurt]
                  for name, hurt in (("left_alone", False), ("hurt", True))}
    pace = {name: statistics.fmean(each) for name, hurt in (("left_alone", False), ("hurt", True))
            if (each := [outcome.samples_per_second for outcome in outcomes if outcome.samples_per_second and bool(outcome.strikes) == hurt])}
    recoveries = sorted(seconds for outcome in outcomes for seconds in outcome.recoveries)
    return {
        "jobs": dict(collections.Counter("bad" if outcome.problems else outcome.state for outcome in outcomes)),
        "faults": dict(collections.Counter(strike.kind for outcome in outcomes for strike in outcome.strikes).most_common()),
        "accuracy": {name: {"jobs": len(each), "mean": round(statistics.fmean(each), 4), "least": round(min(each), 4)}
                     for name, each in accuracies.items() if each},
        "samples_per_second": {name: round(each) for name, each in pace.items()} if len(pace) == 2 else {},
        "samples": {cause: sum(outcome.samples.get(cause, 0) for outcome in outcomes) for cause in ledger.CAUSES},
        "excused": {"jobs": sum(bool(outcome.excused) for outcome in outcomes), "findings": sum(len(outcome.excused) for outcome in outcomes)},
        "step_after_kill": {"readings": len(recoveries), "median_seconds": _quantile(recoveries, 0.5),
                            "p99_seconds": _quantile(recoveries, 0.99)}}


def _quantile(ordered, share):
    return round(ordered[math.ceil(share * len(ordered)) - 1], 3) if ordered else None


def as_json(outcomes):
    return json.dumps({**summary(outcomes), "outcomes": [dataclasses.asdict(outcome) for outcome in outcomes]}, indent=2)


def as_table(outcomes):
    total = summary(outcomes)
    lines = []
    for title in ("jobs", "faults", "samples"):
        lines += [title.upper(), *(f"{name:<32}{count:>10}" for name, count in total[title].items())]
    for name, each in total["accuracy"].items():
        lines.append(f"Accuracy of {each['jobs']} jobs that were {name.replace('_', ' ')}: mean {each['mean']}, least {each['least']}")
    if pace := total["samples_per_second"]:
        lost = 100 * (1 - pace["hurt"] / pace["left_alone"])
        lines.append(f"Faults have cost {lost:.0f} % of the throughput: {pace['hurt']} samples/s, {pace['left_alone']} where nobody disturbed")
    lines.append(f"Excused, since the program does not promise otherwise: {total['excused']['findings']} findings in {total['excused']['jobs']} jobs")
    step = total["step_after_kill"]
    if step["readings"]:
        lines.append(f"From a kill until another worker has completed a step in the view without the one that is gone: median "
                     f"{step['median_seconds']} s, p99 {step['p99_seconds']} s ({step['readings']} readings)")
    return "\n".join(lines)
