# SPDX-License-Identifier: Apache-2.0
"""Rows of measurements as Markdown."""
import provenance

OURS = "gossip-grad"
PEER = "pytorch-ddp"  # with a floor of its own
NAMES = ("equal-load", "steps")  # of the tables in the page


def cell(value, factor, digits):
    return "-" if value is None else f"{value * factor:.{digits}f}"


def steps(rows):
    """For each rate a table of methods by workers: milliseconds of a step, those above the floor, and the share that is waiting."""
    sizes = sorted({row["workers"] for row in rows})
    methods = list(dict.fromkeys(row["method"] for row in rows))
    by_key = {(row["mbit"], row["method"], row["workers"]): row for row in rows}
    parts = []
    for mbit in sorted({row["mbit"] for row in rows}):
        lines = [f"{mbit} Mbit/s, step time in ms (ms above the compute-only baseline; share spent waiting):", "",
                 "| method | " + " | ".join(f"{size} workers" for size in sizes) + " | bytes per step | error |",
                 "| --- |" + " --- |" * (len(sizes) + 2)]
        for method in methods:
            group = [by_key[mbit, method, size] for size in sizes if (mbit, method, size) in by_key]
            lines.append(f"| {method} | " + " | ".join(step_cell(by_key.get((mbit, method, size))) for size in sizes)
                         + f" | {bytes_cell(group)} | {remarks(group)} |")
        parts.append("\n".join(lines))
    return "\n\n".join(parts)


def step_cell(row):
    if row is None or row["step_seconds"] is None:
        return "-"
    return f"{cell(row['step_seconds'], 1e3, 1)} ({cell(milliseconds_above_floor(row), 1, 1)}; {cell(row['exposed'], 100, 0)}%)"


def bytes_cell(group):
    """The numbers of workers side by side where they differ."""
    sizes = list(dict.fromkeys(f"{row['sent_bytes_per_step']:,.0f}" for row in group if row["sent_bytes_per_step"] is not None))
    return " / ".join(sizes) or "-"


def milliseconds_above_floor(row):
    return None if None in (row["step_seconds"], row["floor_seconds"]) else 1e3 * (row["step_seconds"] - row["floor_seconds"])


def equal_load(rows):
    """For each rate and method the step by size of job, and how much longer it is with the largest than with the smallest."""
    by_key = {(row["mbit"], row["method"], row["workers"]): row for row in rows}
    jobs = {row["workers"]: row["jobs"] for row in sorted(rows, key=lambda row: row["workers"])}
    least, most = min(jobs), max(jobs)
    divided = ", ".join(f"{count} job{'s' if count > 1 else ''} of {size}" for size, count in jobs.items())
    lines = [f"Step time in ms (share spent waiting). {most * jobs[most]} workers run at all times, as {divided}.", "",
             "| Mbit/s | method | " + " | ".join(f"{size} workers" for size in jobs) + f" | ratio, {most} to {least} | error |",
             "| --- | --- |" + " --- |" * (len(jobs) + 2)]
    for mbit, method in dict.fromkeys((row["mbit"], row["method"]) for row in sorted(rows, key=lambda row: row["mbit"])):
        group = [by_key[mbit, method, size] for size in jobs]
        cells = ["-" if row["step_seconds"] is None else f"{cell(row['step_seconds'], 1e3, 1)} ({cell(row['exposed'], 100, 0)}%)"
                 for row in group]
        ends = [group[0]["step_seconds"], group[-1]["step_seconds"]]
        growth = None if None in ends else ends[1] / ends[0]
        lines.append(f"| {mbit} | {method} | " + " | ".join(cells) + f" | {cell(growth, 1, 2)} | {remarks(group)} |")
    return "\n".join(lines)


def remarks(group):
    return "; ".join(sorted({row["reason"] for row in group if row["reason"]}))


def beside_peer(rows):
    """For each rate the whole step and what is above the own floor, of both methods by workers; "" without a peer."""
    both = [row for row in rows if row["method"] in (OURS, PEER)]
    if PEER not in (row["method"] for row in both):
        return ""
    sizes = sorted({row["workers"] for row in both})
    lines = [f"{OURS} and {PEER} with {', '.join(map(str, sizes))} workers, in ms:", "",
             f"| Mbit/s | {OURS} step | above its baseline | {PEER} step | above its baseline |", "| --- | --- | --- | --- | --- |"]
    for mbit in sorted({row["mbit"] for row in both}):
        cells = []
        for method in (OURS, PEER):
            group = sorted((row for row in both if (row["mbit"], row["method"]) == (mbit, method)), key=lambda row: row["workers"])
            cells += [" / ".join(cell(row["step_seconds"], 1e3, 1) for row in group),
                      " / ".join(cell(milliseconds_above_floor(row), 1, 1) for row in group)]
        lines.append(f"| {mbit} | " + " | ".join(cells) + " |")
    return "\n".join(lines)


def sections(report):
    """{name: Markdown} of what was measured."""
    def section(kind, *blocks):
        return "\n\n".join(filter(None, (*blocks, provenance.in_words([report["sources"][kind]]))))

    result = {}
    rows, loaded = report.get("steps"), report.get("equal_load")
    if rows:
        result["steps"] = section("steps", steps(rows), beside_peer(rows))
    if loaded:
        result["equal-load"] = section("equal_load", equal_load(loaded))
    return result
