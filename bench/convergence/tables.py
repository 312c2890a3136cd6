# SPDX-License-Identifier: Apache-2.0
"""Rows of runs as Markdown tables, one line per setting, seeds averaged."""
import re
import statistics

import plans
import provenance

ACCURACY = "accuracy % (std. dev.)"
WAITS = ("wait %", "ring wait %")


def mean(values):
    values = [value for value in values if value is not None]
    return statistics.fmean(values) if values else float("nan")


def number(value, digits):
    return "-" if value != value else f"{value:.{digits}f}"


def ring_share(group):
    """Percentage of the time spent waiting for the sample ring."""
    return number(100 * mean([row["ring_wait_ratio"] for row in group]), 1)


def groups_of(rows, key):
    groups = {}
    for row in rows:
        groups.setdefault(key(row["settings"]), []).append(row)
    return groups


def failed(group):
    good = [row for row in group if row["exit_code"] == 0]
    return good, f"{len(good)} ({len(group) - len(good)} failed)" if len(good) < len(group) else str(len(good))


def reason_of(group):
    text = " ".join(str(next(row.get("reason") for row in group if row["exit_code"] != 0)).split())
    diverged = re.search(r"(step \d+): the (training loss is nan|weights have exploded)", text)
    return f"diverged at {diverged[1]}" if diverged else text


def epochs_to(row, target):
    """Epochs until what the method scores (replicas; easgd: the centre) first had the target on the workers' slices of the test
    set; None = never."""
    for point in row.get("curve") or []:
        if point["test_accuracy"] is not None and point["test_accuracy"] >= target:
            return point["epoch"]
    return None


def by_payload(rows, _):
    groups = groups_of(rows, lambda s: (s.get("exchange.payload", "default"), s.get("exchange.overlap", "default"), s["workers"],
                                        s["train.epochs"]))
    lines = ["| workers | payload | overlap | epochs | seeds | accuracy % (min..max) | replicas % | consensus distance | samples/s | wait % "
             "| ring wait % | messages, bytes per step | skipped |",
             "| --- | --- | --- | --- | --- | --- | --- | --- | --- | --- | --- | --- | --- |"]
    for (payload, overlap, workers, epochs), group in sorted(groups.items()):
        good, count = failed(group)
        if not good:
            lines.append(f"| {workers} | {payload} | {overlap} | {epochs} | {count} | {reason_of(group)} | | | | | | | |")
            continue
        accuracy = [100 * row["test_accuracy"] for row in good]
        replicas = [100 * value for row in good for value in row["replica_accuracy"]]
        lines.append(
            f"| {workers} | {payload} | {overlap} | {epochs} | {count} | {mean(accuracy):.2f} ({min(accuracy):.2f}..{max(accuracy):.2f}) "
            f"| {min(replicas):.2f}..{max(replicas):.2f} | {mean([r['consensus_distance'] for r in good]):.2g} "
            f"| {mean([r['samples_per_second'] for r in good]):.0f} | {100 * mean([r['comm_wait_ratio'] for r in good]):.1f} | {ring_share(good)} "
            f"| {mean([r['messages_per_step'] for r in good]):.2f}, {mean([r['sent_bytes_per_step'] for r in good]):,.0f} "
            f"| {sum(r['skipped_exchanges'] for r in good)} |")
    return "\n".join(lines)


def by_workers(rows, _):
    alone = mean([100 * row["test_accuracy"] for row in rows if row["settings"]["workers"] == 1 and row["exit_code"] == 0])
    lines = ["| workers | epochs | seeds | accuracy % | replicas % | points below one worker | messages per step | bytes per step "
             "| consensus distance | skipped |",
             "| --- | --- | --- | --- | --- | --- | --- | --- | --- | --- |"]
    groups = groups_of(rows, lambda s: (s["workers"], s["train.epochs"]))
    for (workers, epochs), group in sorted(groups.items()):
        good, count = failed(group)
        if not good:
            lines.append(f"| {workers} | {epochs} | {count} | {reason_of(group)} | | | | | | |")
            continue
        accuracy = mean([100 * row["test_accuracy"] for row in good])
        replicas = [100 * value for row in good for value in row["replica_accuracy"]]
        lines.append(
            f"| {workers} | {epochs} | {count} | {accuracy:.2f} | {min(replicas):.2f}..{max(replicas):.2f} | {number(alone - accuracy, 2)} "
            f"| {mean([r['messages_per_step'] for r in good]):.2f} | {mean([r['sent_bytes_per_step'] for r in good]):,.0f} "
            f"| {mean([r['consensus_distance'] for r in good]):.2g} | {sum(r['skipped_exchanges'] for r in good)} |")
    return "\n".join(lines)


def method_order(rows):
    """method -> key: in the order of the rows, a method with the root rule right after itself."""
    names = dict.fromkeys(row["settings"]["method"].removesuffix(plans.WITH_ROOT_RATE) for row in rows)
    order = {}
    for index, name in enumerate(names):
        order[name], order[name + plans.WITH_ROOT_RATE] = (index, 0), (index, 1)
    return order


def by_method(rows, target):
    order = method_order(rows)
    groups = groups_of(rows, lambda s: (s["workers"], order[s["method"]], s["method"], s["train.epochs"]))
    heads = ("workers", "variant", "epochs", "seeds", ACCURACY, f"epochs to {100 * target:g}%", "bytes per step",
             "messages per step", "consensus distance", *WAITS)
    lines = ["| " + " | ".join(heads) + " |", "|" + " --- |" * len(heads)]
    for (workers, _, method, epochs), group in sorted(groups.items()):
        good, count = failed(group)
        cells = {"workers": workers, "variant": method, "epochs": epochs, "seeds": count,
                 **(cells_of(good, target) if good else {ACCURACY: reason_of(group)})}
        lines.append("".join(f"| {cells[head]} " if head in cells else "| " for head in heads) + "|")
    return "\n".join(lines)


def cells_of(good, target):
    accuracy = [100 * row["test_accuracy"] for row in good if row["test_accuracy"] is not None]
    deviation = f" ({statistics.stdev(accuracy):.2f})" if len(accuracy) > 1 else ""
    reached = [epoch for epoch in (epochs_to(row, target) for row in good) if epoch is not None]
    part = f" ({len(reached)} of {len(good)})" if reached and len(reached) < len(good) else ""
    distance = mean([r["consensus_distance"] for r in good])
    return {ACCURACY: f"{number(mean(accuracy), 2)}{deviation}",
            f"epochs to {100 * target:g}%": f"{number(mean(reached), 1)}{part}",
            "bytes per step": f"{mean([r['sent_bytes_per_step'] for r in good]):,.0f}",
            "messages per step": f"{mean([r['messages_per_step'] for r in good]):.2f}",
            "consensus distance": "-" if distance != distance else f"{distance:.2g}",
            WAITS[0]: f"{100 * mean([r['comm_wait_ratio'] for r in good]):.1f}", WAITS[1]: ring_share(good)}


def accuracy_gaps(rows):
    """A sentence that compares gossip-grad with allreduce, over the seeds that both have finished."""
    accuracy = {tuple(row["settings"].get(key) for key in ("method", "workers", "train.epochs", "train.seed")):
                100 * row["test_accuracy"] for row in rows if row["exit_code"] == 0}
    gaps = {}
    for (method, workers, epochs, seed), value in accuracy.items():
        if method == "gossip-grad" and ("allreduce", workers, epochs, seed) in accuracy:
            gaps.setdefault(workers, []).append(value - accuracy["allreduce", workers, epochs, seed])
    each = ", ".join(f"{mean(gaps[workers]):+.2f} with {workers} workers" for workers in sorted(gaps))
    return f"Accuracy of `gossip-grad` minus that of `allreduce`, in percentage points: {each}." if each else ""


def left_out(rows):
    """A sentence on the exchanges that finished runs skipped."""
    ended = [row for row in rows if row["exit_code"] == 0]
    some = [row for row in ended if row["skipped_exchanges"]]
    if not some:
        return "No run skipped an exchange." if ended else ""
    each = "; ".join(f"{name_of(row['settings'])} (seed {row['settings']['train.seed']}): {row['skipped_exchanges']:,}" for row in some)
    return f"{len(some)} of {len(ended)} runs skipped exchanges: {each}."


def name_of(settings):
    """A line of a table in words."""
    variant = settings.get("method") or ", ".join(str(value) for path, value in settings.items() if path.startswith("exchange."))
    return f"p = {settings['workers']}" + (f", `{variant}`" if variant else "")


TABLES = {"workers": by_workers, "workers-momentum": by_workers, "payloads": by_payload, "methods": by_method,
          "methods-bn": by_method, "ablations": by_method}


def section(name, rows, sources, target):
    """A table and its provenance; empty without rows."""
    if not rows:
        return ""
    notes = provenance.paragraph(" ".join(filter(None, (accuracy_gaps(rows), left_out(rows)))))
    return "\n\n".join(filter(None, (TABLES[name](rows, target), notes, provenance.in_words(sources))))
