# SPDX-License-Identifier: Apache-2.0
"""The accuracies as Markdown."""
import statistics

import provenance

OURS, PEER = "ours", "pytorch"
# What the means may differ by, in points.
MOST_APART = 0.3


def points(accuracy):
    return f"{100 * accuracy:.2f}"


def summary(rows):
    """Mean and standard deviation of each side in points, and how far ours is above; None where a side has no run."""
    sides = {side: [100 * row["accuracy"] for row in rows if row["side"] == side and row["accuracy"] is not None]
             for side in (OURS, PEER)}
    if not all(sides.values()):
        return None
    result = {side: (statistics.mean(values), statistics.stdev(values) if len(values) > 1 else 0.0) for side, values in sides.items()}
    return {**result, "above": result[OURS][0] - result[PEER][0]}


def table(report):
    """A line for each seed, then the means."""
    rows = report["rows"]
    by_key = {(row["side"], row["seed"]): row for row in rows}
    lines = [f"{report['model']}, {report['epochs']} epochs, {report['steps']} steps:", "",
             "| seed | GossipGraD, % | PyTorch, % | GossipGraD loss, last epoch | PyTorch loss | error |", "| --- | --- | --- | --- | --- | --- |"]
    for seed in sorted({row["seed"] for row in rows}):
        pair = [by_key.get((side, seed), {}) for side in (OURS, PEER)]
        cells = ["-" if row.get("accuracy") is None else points(row["accuracy"]) for row in pair]
        cells += ["-" if row.get("train_loss") is None else f"{row['train_loss']:.4f}" for row in pair]
        lines.append(f"| {seed} | {' | '.join(cells)} | {'; '.join(row['reason'] for row in pair if row.get('reason'))} |")
    means = summary(rows)
    if means is not None:
        verdict = "within" if abs(means["above"]) <= MOST_APART else "more than"
        lines += ["", provenance.paragraph(
            f"Mean (standard deviation): GossipGraD {means[OURS][0]:.2f}% ({means[OURS][1]:.2f}), PyTorch {means[PEER][0]:.2f}% "
            f"({means[PEER][1]:.2f}). The difference of {means['above']:+.2f} points is {verdict} the allowed {MOST_APART}.")]
    peers = ", ".join(sorted({row["torch"] for row in rows if row.get("torch")}))
    return "\n\n".join(filter(None, ("\n".join(lines), peers and f"The PyTorch version is {peers}.", provenance.in_words(report["sources"]))))
