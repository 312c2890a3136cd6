# SPDX-License-Identifier: Apache-2.0
"""The report as Markdown."""
import math

import provenance
import settings


def figure(value, digits=2):
    return "-" if value is None else f"{value:.{digits}f}"


def rate(value):
    return "-" if value is None else f"{value:.1f}" if value >= 100 else f"{value:.3g}"


def geometric_mean(values):
    return math.exp(sum(map(math.log, values)) / len(values)) if values else None


def in_order(rows):
    order = {name: place for place, name in enumerate([*settings.NETWORKS, *settings.TIMM])}
    return sorted(rows, key=lambda r: (order.get(r["network"], len(order)), r["network"], r["precision"] == "bf16", r["threads"]))


def steps(report):
    """A line for each measurement, with all its figures."""
    lines = ["| model | batch | threads | precision | steps/s | PyTorch steps/s | speedup | speedup over default | % of peak |",
             "| --- | --- | --- | --- | --- | --- | --- | --- | --- |"]
    for row in in_order(report["results"]):
        lines.append(f"| {row['network']} | {row['batch']} | {row['threads']} | {row['precision']} | {rate(row['ours'])} | {rate(row['peer'])} "
                     f"| {figure(row['ratio'])} | {figure(row.get('over_default'))} | {100 * row['share_of_ceiling']:.0f} |")
    return "\n".join([*lines, "", *skipped(report), provenance.in_words(report["sources"])])


def speedups(report):
    """A line for each model, with its speedup and steps per second by precision and threads."""
    rows = in_order(report["results"])
    columns = sorted({(row["precision"], row["threads"]) for row in rows}, key=lambda pair: (pair[0] == "bf16", pair[1]))
    models = {}
    for row in rows:
        cells = models.setdefault((row["network"], str(row["batch"])), dict.fromkeys(columns, "-"))
        cells[row["precision"], row["threads"]] = f"{figure(row['ratio'])} ({rate(row['ours'])})"
    head = ["model", "batch", *(f"{precision}, {threads} thread{'s' if threads > 1 else ''}" for precision, threads in columns)]
    table = [head, ["---"] * len(head), *([*model, *cells.values()] for model, cells in models.items())]
    return "\n".join([*(f"| {' | '.join(line)} |" for line in table), "", *skipped(report), provenance.in_words(report["sources"])])


def means(report):
    """A line for each number of threads and precision."""
    lines = ["| threads | precision | speedup, geometric mean | over default PyTorch | lowest speedup | models |",
             "| --- | --- | --- | --- | --- | --- |"]
    compared = [row for row in report["results"] if row["ratio"]]
    for precision, threads in sorted({(row["precision"], row["threads"]) for row in compared}, key=lambda pair: (pair[0] == "bf16", pair[1])):
        rows = [row for row in compared if (row["precision"], row["threads"]) == (precision, threads)]
        ratios = [row["ratio"] for row in rows]
        defaults = [row["over_default"] for row in rows if row.get("over_default")]
        lines.append(f"| {threads} | {precision} | {geometric_mean(ratios):.2f} | {figure(geometric_mean(defaults))} | {min(ratios):.2f} "
                     f"| {len(rows)} |")
    return "\n".join(lines)


def skipped(report):
    for row in report.get("skipped", []):
        yield f"Not measured, {row['precision']}: {row['reason']}.\n"


def ceilings(report):
    lines = ["| threads | precision | GEMM, GFLOP/s | convolution, GFLOP/s |", "| --- | --- | --- | --- |"]
    return "\n".join(lines + [f"| {c['threads']} | {c['precision']} | {c['product']:.0f} | {c['convolution']:.0f} |" for c in report["ceilings"]])


def memory(report):
    lines = ["| model | batch | precision | peak memory, GB | PyTorch, GB | PyTorch configuration |", "| --- | --- | --- | --- | --- | --- |"]
    return "\n".join(lines + [f"| {m['network']} | {m['batch']} | {m['precision']} | {m['ours'] / 1e9:.2f} | {figure(m['peer'] and m['peer'] / 1e9)} "
                              f"| {m.get('configuration', '-')} |" for m in report["memory"]])


def timm(report, step_table):
    """The summary and the step times of timm's models."""
    rows = {"results": report.get("timm"), "sources": report.get("timm_sources")}
    return f"{means(rows)}\n\n{step_table(rows)}" if rows["results"] else ""


def sections(report, step_table=speedups):
    """{name of the table: Markdown}."""
    return {"summary": means(report), "timm": timm(report, step_table), "steps": step_table(report),
            "ceilings": ceilings(report), "memory": memory(report)}


def text(report):
    """The tables that have rows."""
    parts = {"summary": "results", "steps": "results"}
    shown = [table for name, table in sections(report, steps).items() if report.get(parts.get(name, name))]
    return "\n\n".join(shown if report["results"] else [*skipped(report), *shown])
