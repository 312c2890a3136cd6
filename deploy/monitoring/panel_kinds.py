# SPDX-License-Identifier: Apache-2.0
"""Panels of Grafana by kind: series, stacked, bars, stat, gauge, history, table."""
import itertools
import re

import catalogue

# Okabe and Ito's palette, which people with any kind of colour vision can tell apart.
COLOURS = {"blue": "#0072B2", "orange": "#E69F00", "green": "#009E73", "purple": "#CC79A7", "sky": "#56B4E9", "red": "#D55E00",
           "yellow": "#F0E442", "grey": "#999999"}
# Values that mean the same in every panel.
MEANING = {"ok": "blue", "written": "blue", "succeeded": "blue", "running": "sky", "late": "orange", "warning": "orange", "pending": "yellow",
           "lost": "red", "failed": "red", "error": "red", "cancelled": "grey"}


def _override(name, *properties):
    return {"matcher": {"id": "byName", "options": name}, "properties": [{"id": id_, "value": value} for id_, value in properties]}


def _names(targets):
    """Legends that are known before there is data: fixed ones, and the listed values of a label."""
    for target in targets:
        legend = target["legendFormat"]
        label = re.fullmatch(r"\{\{(\w+)\}\}", legend)
        if label:
            for metric in catalogue.names_in(target["expr"]):
                yield from catalogue.metrics()[metric].labels.get(label.group(1), [])
        elif "{{" not in legend:
            yield legend


def _coloured(targets):
    names = list(dict.fromkeys(_names(targets)))
    free = itertools.cycle(colour for colour in COLOURS if colour not in {MEANING.get(name) for name in names})
    return [_override(name, ("color", {"mode": "fixed", "fixedColor": COLOURS[MEANING.get(name) or next(free)]})) for name in names]


def _steps(spec):
    """Thresholds: blue, and from each given value on the next colour."""
    steps = [{"color": COLOURS["blue"], "value": None}]
    return steps + [{"color": COLOURS[colour], "value": value} for value, colour in spec.get("limits", {}).items()]


def _defaults(spec, colour, custom=None):
    defaults = {"unit": spec["unit"], "color": {"mode": colour}, "custom": custom or {}, "mappings": [],
                "thresholds": {"mode": "absolute", "steps": _steps(spec)}}
    return defaults | {key: spec[key] for key in ("min", "max", "decimals") if key in spec}


def _lines(spec, targets, **custom):
    look = {"drawStyle": "line", "lineWidth": 1, "fillOpacity": 0, "showPoints": "never", "spanNulls": False, "stacking": {"mode": "none"},
            "scaleDistribution": {"type": "log", "log": 10} if spec.get("scale") == "log" else {"type": "linear"}}
    overrides = _coloured(targets)
    for name, axis_unit in spec.get("right", {}).items():
        overrides.append(_override(name, ("custom.axisPlacement", "right"), ("unit", axis_unit)))
    if "band" in spec:
        low, high = spec["band"]
        overrides.append(_override(high, ("custom.fillBelowTo", low), ("custom.fillOpacity", 15), ("custom.lineWidth", 0)))
        overrides.append(_override(low, ("custom.lineWidth", 0)))
    return {
        "type": "timeseries",
        "fieldConfig": {"defaults": _defaults(spec, "palette-classic", look | custom), "overrides": overrides},
        "options": {"legend": {"displayMode": "list", "placement": "bottom", "showLegend": True, "calcs": []},
                    "tooltip": {"mode": "multi", "sort": "desc"}},
    }


def _series(spec, targets):
    return _lines(spec, targets)


def _stacked(spec, targets):
    return _lines(spec, targets, fillOpacity=60, stacking={"mode": "normal", "group": "A"})


def _bars(spec, targets):
    return _lines(spec, targets, drawStyle="bars", fillOpacity=80, stacking={"mode": "normal", "group": "A"})


def _ask_for_now(targets, **more):
    """Over the time shown a query also has the series that have ended: each state that a job was in, the time that it once had left."""
    for target in targets:
        target |= {"instant": True, "range": False, **more}


def _reduced():
    return {"calcs": ["lastNotNull"], "fields": "", "values": False}


def _stat(spec, targets):
    _ask_for_now(targets)
    return {
        "type": "stat",
        "fieldConfig": {"defaults": _defaults(spec, "thresholds"), "overrides": []},
        "options": {"reduceOptions": _reduced(), "colorMode": "value", "graphMode": "none", "justifyMode": "auto", "orientation": "auto",
                    "textMode": spec.get("text", "auto")},
    }


def _gauge(spec, targets):
    _ask_for_now(targets)
    return {
        "type": "gauge",
        "fieldConfig": {"defaults": _defaults(spec, "thresholds"), "overrides": []},
        "options": {"reduceOptions": _reduced(), "showThresholdLabels": False, "showThresholdMarkers": False, "orientation": "auto"},
    }


def _history(spec, _):
    """A row for each series, a cell for each moment; its colour is the value."""
    return {
        "type": "status-history",
        "fieldConfig": {"defaults": _defaults(spec, "continuous-BlYlRd", {"lineWidth": 0, "fillOpacity": 90}), "overrides": []},
        "options": {"showValue": "never", "rowHeight": 0.9, "legend": {"displayMode": "list", "placement": "bottom", "showLegend": False},
                    "tooltip": {"mode": "single", "sort": "none"}},
        "maxDataPoints": 120,
    }


def _table(spec, targets):
    """A row for each combination of labels; each query is a column, named by its legend. One whose legend is a label adds only that."""
    columns = {f"Value #{t['refId']}": t["legendFormat"] for t in targets} if len(targets) > 1 else {"Value": targets[0]["legendFormat"]}
    hidden = {name: True for name, legend in columns.items() if legend.startswith("{{")}
    overrides = [_override(legend, ("unit", spec["units"][legend])) for legend in columns.values() if legend in spec.get("units", {})]
    for column, url in spec.get("links", {}).items():
        overrides.append(_override(column, ("links", [{"title": "Open", "url": url, "targetBlank": False}])))
    _ask_for_now(targets, format="table")
    return {
        "type": "table",
        "fieldConfig": {"defaults": _defaults(spec, "thresholds", {"align": "auto", "filterable": True}), "overrides": overrides},
        "options": {"showHeader": True, "cellHeight": "sm", "footer": {"show": False}},
        "transformations": [{"id": "merge", "options": {}},
                            {"id": "organize", "options": {"excludeByName": {"Time": True} | hidden, "indexByName": {},
                                                           "renameByName": {k: v for k, v in columns.items() if k not in hidden}
                                                           | spec.get("rename", {})}}],
    }


KINDS = {"series": _series, "stacked": _stacked, "bars": _bars, "stat": _stat, "gauge": _gauge, "history": _history, "table": _table}


def make(spec, targets, needs):
    body = KINDS[spec.get("kind", "series")](spec, targets)
    description = spec["description"]
    if needs:
        body["fieldConfig"]["defaults"]["noValue"] = f"Needs {needs}"
        description += f" Needs {needs}."
    return {"title": spec["title"], "description": description, "targets": targets} | body
