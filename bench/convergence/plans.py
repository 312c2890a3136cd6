# SPDX-License-Identifier: Apache-2.0
"""What is measured: lists of settings. A setting is {"workers": p, path of the job: value, ...}; "method" names a variant in tables,
"group": n puts n workers each into a rack.

The methods are those that the binary knows; a method with named variants has them here, all others run as they are.
"""
import dataclasses
import json
import subprocess

# The linear rule suits methods in which an update is soon a mean over all workers. Where workers go on alone for long,
# each takes its own noisy steps at p times the base rate: what fails with that is measured with the root rule too.
RULE = "learning_rate.scaling"
ROOT_RATE = {RULE: "sqrt"}
WITH_ROOT_RATE = ", sqrt scaling"

# method -> {name: settings}; the first is the method as its defaults have it.
VARIANTS = {
    "sgp": {"sgp": {}, "sgp overlapped": {"exchange.overlap": "step"}},
    "easgd": {"easgd": {}, "easgd synchronous": {"exchange.asynchronous": "false"}, "eamsgd": {"optimizer.nesterov": "true"}},
}

# One change to the job at a time. --variants selects them by name.
ABLATIONS = {
    "baseline": {},
    "schedule=hypercube": {"exchange.schedule": "hypercube"},
    "schedule=ring": {"exchange.schedule": "ring"},
    "schedule=exponential": {"exchange.schedule": "exponential"},
    "schedule=random": {"exchange.schedule": "random"},
    "groups-of-two": {"exchange.schedule": "hierarchical", "group": 2},
    "schedule=graph": {"exchange.schedule": "graph", "exchange.graph_file": "examples/torus-8.graph"},
    "rotate=false": {"exchange.rotate": "false"},
    "data.exchange=none": {"data.exchange": "none"},
    "payload=weights": {"exchange.payload": "weights"},
    "payload=weights-momentum": {"exchange.payload": "weights-momentum"},
    "payload=gradients": {"exchange.payload": "gradients", "exchange.average_every": 8},
    "overlap=step": {"exchange.overlap": "step"},
    "overlap=none": {"exchange.overlap": "none"},
    "encoding=bf16": {"exchange.encoding": "bf16"},
    "encoding=int8": {"exchange.encoding": "int8"},
    "topk-average-every-8": {"exchange.payload": "gradients", "exchange.encoding": "topk", "exchange.average_every": 8},
}


@dataclasses.dataclass(frozen=True)
class Scope:
    """How much of a plan one table holds."""
    workers: tuple
    epochs: int
    seeds: int
    set: tuple = ()  # for every run of the table, as in ggctl --set
    overlaps: tuple = ("layerwise", "step")  # of payloads; none computes layerwise's values bit for bit

    def base(self, workers, seed):
        return {"workers": workers, "train.epochs": self.epochs, "train.seed": seed}

    def counted_seeds(self):
        return range(1, self.seeds + 1)


# The tables in docs/benchmarks/quality.md: what -> {table: scope}. The rows of a table are in docs/benchmarks/TABLE.json.
RECORDED = {
    "workers": {
        "workers": Scope((1, 2, 3, 4, 5, 8, 16), 10, 1),
        "workers-momentum": Scope((1, 2, 3, 4, 5, 8, 16), 10, 1, ("exchange.payload=weights-momentum",)),
    },
    "payloads": {"payloads": Scope((2, 4, 8), 5, 3)},
    "methods": {
        "methods": Scope((4, 8, 16), 5, 3),
        "methods-bn": Scope((4, 8, 16), 3, 3, ("model.name=lenet-bn",)),
    },
    "ablations": {"ablations": Scope((8,), 5, 3)},
}


def known_methods(ggctl):
    """The values of spec.exchange.algorithm, as `ggctl explain` has them."""
    done = subprocess.run([str(ggctl), "explain", "spec.exchange.algorithm", "-o", "json"], text=True, check=True,
                          capture_output=True)
    return json.loads(done.stdout)["items"][0]["values"]


def named(scope, variants):
    """variants: {name: settings}, each with every number of workers and every seed."""
    plan = []
    for seed in scope.counted_seeds():
        for workers in scope.workers:
            for name, settings in variants.items():
                # A hypercube needs a power of two, a graph the workers that it names.
                schedule = settings.get("exchange.schedule")
                if schedule == "hypercube" and workers & (workers - 1) or schedule == "graph" and workers != 8:
                    continue
                plan.append({**scope.base(workers, seed), "method": name, **settings})
    return plan


def methods(scope, chosen):
    """chosen: names of methods, or items with settings as in `ggctl compare --algorithms`."""
    variants = {}
    for method in chosen:
        name, _, more = method.partition(":")
        if more:
            pairs = (part.partition("=") for part in more.split(":"))
            variants[method] = {"exchange.algorithm": name,
                                **{path if "." in path else f"exchange.{path}": value for path, _, value in pairs}}
            continue
        for variant, settings in VARIANTS.get(name, {name: {}}).items():
            variants[variant] = {"exchange.algorithm": name, **settings}
    return named(scope, variants)


def at_root_rate(settings):
    return {**settings, "method": settings["method"] + WITH_ROOT_RATE, **ROOT_RATE}


def root_rates(plan, row_of):
    """What of the plan is to be measured with the root rule too: all seeds of a variant with a number of workers of which a run
    with the linear rule failed. row_of: settings -> the row measured of them, or None."""
    linear = [settings for settings in plan if RULE not in settings]
    failed = set()
    for settings in linear:
        row = row_of(settings)
        if row is not None and row["exit_code"] != 0:
            failed.add((settings["method"], settings["workers"]))
    return [at_root_rate(settings) for settings in linear if (settings["method"], settings["workers"]) in failed]


def is_at_root_rate(settings):
    return settings.get("method", "").endswith(WITH_ROOT_RATE)


def ablations(scope, chosen):
    """chosen: names of ablations, or None for all."""
    return named(scope, {name: ABLATIONS[name] for name in chosen or ABLATIONS})


def workers(scope, _):
    return [scope.base(p, seed) for seed in scope.counted_seeds() for p in scope.workers]


def payloads(scope, _):
    plan = []
    for seed in scope.counted_seeds():
        plan.append(scope.base(1, seed))  # alone, nothing is sent
        for p in scope.workers:
            for payload in ("weights-momentum", "weights", "gradients"):
                for overlap in scope.overlaps:
                    plan.append({**scope.base(p, seed), "exchange.payload": payload, "exchange.overlap": overlap})
    return plan


PLANS = {"workers": workers, "payloads": payloads, "methods": methods, "ablations": ablations}
