# SPDX-License-Identifier: Apache-2.0
"""The queries of the dashboards as Grafana sends them."""
import json
import re
import typing

from scraper import MONITORING


class Query(typing.NamedTuple):
    where: str  # "job.json: Loss"
    text: str
    legend: str
    instant: bool
    needs: str = ""  # The panel shows this text when it has no data.


def dashboards():
    return {path.name: json.loads(path.read_text()) for path in sorted((MONITORING / "dashboards").glob("*.json"))}


def panels_of(board):
    return [panel for panel in board["panels"] if panel["type"] != "row"]


def filled_in(board, text, scrape_seconds, span_seconds):
    """With every variable replaced: all choices, and $__rate_interval as Grafana computes it, four scrapes at least."""
    values = {"__rate_interval": f"{4 * scrape_seconds}s", "__range": f"{span_seconds}s", "__interval": f"{scrape_seconds}s"}
    values |= {one["name"]: one["allValue"] for one in board["templating"]["list"] if one["type"] == "query"}
    return re.sub(r"\$(\w+)|\$\{(\w+)\}", lambda m: values[m.group(1) or m.group(2)], text)


def queries(name, board, scrape_seconds=15, span_seconds=3600):
    for panel in panels_of(board):
        for target in panel["targets"]:
            yield Query(f"{name}: {panel['title']}", filled_in(board, target["expr"], scrape_seconds, span_seconds), target["legendFormat"],
                        target.get("instant", False), panel["fieldConfig"]["defaults"].get("noValue", ""))
    for one in board["annotations"]["list"]:
        yield Query(f"{name}: annotation {one['name']}", filled_in(board, one["expr"], scrape_seconds, span_seconds), one["textFormat"], False)
