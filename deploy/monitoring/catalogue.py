# SPDX-License-Identifier: Apache-2.0
"""The metrics that daemons serve, read from metrics.md, which a test holds equal to core/metrics/catalogue.h."""
import functools
import pathlib
import re
import typing

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
SUFFIXES = {"counter": ("",), "gauge": ("",), "histogram": ("_bucket", "_sum", "_count")}
# Of every daemon, and of Prometheus itself.
STANDARD = {
    "gossipgrad_build_info": ("version", "compiler"),
    "process_cpu_seconds_total": (),
    "process_resident_memory_bytes": (),
    "process_virtual_memory_bytes": (),
    "process_open_fds": (),
    "process_max_fds": (),
    "process_start_time_seconds": (),
    "process_threads": (),
    "up": (),
    "ALERTS": ("alertname", "alertstate", "severity"),
}


class Metric(typing.NamedTuple):
    labels: dict  # name -> the values that it has, where they are known
    is_counter: bool  # also the parts of a histogram: to be seen through rate() or increase()


def _labels(cell, scope):
    found = {name: values.split(", ") if values else []
             for name, values in re.findall(r"`(\w+)`(?: \(([^)]*)\))?", cell)}
    if scope == "job":
        found |= {"train_job": [], "worker": []}
    elif scope in ("worker", "both"):
        found |= {"worker": []}
    return found


def relayed(name):
    """Returns the name under which the coordinator serves a worker's metric."""
    return "gossipgrad_relayed_" + name.removeprefix("gossipgrad_")


@functools.cache
def metrics():
    """Series name -> Metric."""
    known = {name: Metric(dict.fromkeys(labels, []), name.endswith("_total")) for name, labels in STANDARD.items()}
    for line in (ROOT / "deploy/monitoring/metrics.md").read_text().splitlines():
        row = re.match(r"\| `(\w+)` \| (counter|gauge|histogram) \| ([^|]*) \| (\w+) \|", line)
        if row:
            name, kind, labels, scope = row.groups()
            for suffix in SUFFIXES[kind]:
                known[name + suffix] = Metric(_labels(labels, scope), kind != "gauge")
                if scope != "coordinator":
                    known[relayed(name + suffix)] = known[name + suffix]
    for name in STANDARD.keys() - {"up", "ALERTS"}:
        known[relayed(name)] = known[name]._replace(labels=known[name].labels | {"worker": []})
    return known


# What looks like a metric: a word with a prefix of ours that is no part of a longer one, as names of recording rules are.
NAME = re.compile(r"(?<![\w:])((?:gossipgrad|grpc_server|process)_\w+|up|ALERTS)(?![\w:])")


def names_in(query):
    return NAME.findall(re.sub(r'"[^"]*"', '""', query))
