# SPDX-License-Identifier: Apache-2.0
"""A dashboard of Grafana from its description: variables, links, places of the panels, and the filters of every query."""
import re

import catalogue
import panel_kinds

SCHEMA = 36  # Grafana 9 and later
COLUMNS = 24
DATASOURCE = {"type": "prometheus", "uid": "${datasource}"}
# Variable -> its label in the menu, and the metric whose label of that name has its values.
VARIABLES = {
    "job": ("Scrape job", "gossipgrad_build_info"),
    "instance": ("Daemon", "gossipgrad_build_info"),
    "train_job": ("Job", "gossipgrad_job_info"),
    "worker": ("Worker", '{__name__=~"gossipgrad_worker_info|gossipgrad_relayed_worker_info"}'),
}


def from_either_source(query):
    """Makes the query take each worker's own series or, if Prometheus lacks it, the relayed one.

    A query that names a relayed metric chooses its sources itself. So does one of process metrics, which lack the label `worker`.
    """
    def either(match):
        name, = catalogue.names_in(match[0])
        if name in catalogue.STANDARD or catalogue.relayed(name) not in catalogue.metrics():
            return match[0]
        return f"({match[0]} or on (train_job, worker) {match[0].replace(name, catalogue.relayed(name))})"
    if "gossipgrad_relayed_" in query:
        return query
    selector = catalogue.NAME.pattern + r"(?:\{[^}]*\})?"
    return re.sub(rf"\w+\({selector}\[[^\]]*\]\)|{selector}", either, query)


def filtered(query, variables):
    """The query for either source, with every metric narrowed to what is chosen in the menus, as far as it has these labels."""
    def narrow(match):
        name = match.group(1)
        has = {"job", "instance", *catalogue.metrics()[name].labels} if name != "ALERTS" else set()
        chosen = [f'{v}=~"${v}"' for v in variables if v in has]
        rest = match.group(2)
        if not chosen:
            return match.group(0)
        return f"{name}{{{', '.join(chosen)}{', ' + rest if rest else ''}}}"
    return re.sub(catalogue.NAME.pattern + r"(?:\{([^}]*)\})?(?=[^\"]*(?:\"[^\"]*\"[^\"]*)*$)", narrow, from_either_source(query))


def _variable(name):
    label, metric = VARIABLES[name]
    query = f"label_values({metric}, {name})"
    return {
        "name": name, "label": label, "type": "query", "datasource": DATASOURCE, "definition": query,
        "query": {"query": query, "refId": "Variable"}, "refresh": 2, "sort": 1, "regex": "", "hide": 0,
        "multi": True, "includeAll": True, "allValue": ".+", "current": {"text": ["All"], "value": ["$__all"]}, "options": [],
    }


def _annotation(spec, variables):
    return {
        "name": spec["title"], "datasource": DATASOURCE, "enable": spec.get("enable", True), "hide": False,
        "iconColor": panel_kinds.COLOURS[spec["colour"]], "expr": filtered(spec["query"], variables), "step": "60s",
        "titleFormat": spec["title"], "textFormat": spec["text"],
    }


def _panels(rows, variables):
    """Row by row, from left to right, ids in this order."""
    placed, top = [], 0

    def place(panel, x, y, width, height):
        placed.append(panel | {"id": len(placed) + 1, "gridPos": {"x": x, "y": y, "w": width, "h": height}})

    for row in rows:
        place({"type": "row", "title": row["title"], "collapsed": False, "panels": []}, 0, top, COLUMNS, 1)
        top += 1
        x, height = 0, row.get("height", 8)
        for spec in row["panels"]:
            width = spec.get("width", row.get("width", 8))
            if x + width > COLUMNS:
                x, top = 0, top + height
            targets = [
                {"refId": chr(ord("A") + i), "datasource": DATASOURCE, "expr": filtered(expr, variables), "legendFormat": legend}
                for i, (legend, expr) in enumerate(spec["queries"].items())]
            needs = spec.get("needs", row.get("needs"))
            place(panel_kinds.make(spec, targets, needs) | {"datasource": DATASOURCE}, x, top, width, height)
            x += width
        top += height
    return placed


def make(spec):
    variables = spec["variables"]
    datasource = {"name": "datasource", "label": "Data source", "type": "datasource", "query": "prometheus", "refresh": 1, "regex": "",
                  "hide": 0, "multi": False, "includeAll": False, "current": {}, "options": []}
    return {
        "uid": spec["uid"], "title": spec["title"], "description": spec["description"], "tags": ["gossipgrad"],
        "schemaVersion": SCHEMA, "version": 1, "editable": False, "graphTooltip": 1, "refresh": "10s", "timezone": "browser",
        "time": {"from": "now-1h", "to": "now"},
        "links": [{"type": "dashboards", "title": "GossipGraD", "tags": ["gossipgrad"], "asDropdown": False, "includeVars": True,
                   "keepTime": True, "targetBlank": False, "icon": "external link", "tooltip": "", "url": ""}],
        "templating": {"list": [datasource, *map(_variable, variables)]},
        "annotations": {"list": [_annotation(one, variables) for one in spec.get("annotations", [])]},
        "panels": _panels(spec["rows"], variables),
    }
