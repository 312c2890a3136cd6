# SPDX-License-Identifier: Apache-2.0
"""What a seed stands for: a job, and when it is hurt how."""
import random

import faults

WITH_DEADLINE = ("gossip-grad", "ad-psgd", "sgp", "d-psgd")
METHODS = (
    [{"algorithm": "gossip-grad", "overlap": overlap, "payload": payload}
     for overlap in ("none", "layerwise", "step") for payload in ("weights", "weights-momentum", "gradients")]
    + [{"algorithm": name} for name in ("allreduce", "d-psgd", "easgd", "gosgd", "local-sgd", "ad-psgd", "sgp", "cocod", "sign-mean")] * 2
    + [{"algorithm": name} for name in ("allreduce-layerwise", "reduce-scatter", "periodic-average", "none")]
    + [{"algorithm": "gossip-grad", "schedule": "hypercube"}, {"algorithm": "easgd", "asynchronous": "false"},
       {"algorithm": "sgp", "overlap": "step"}])
ALGORITHMS = sorted({method["algorithm"] for method in METHODS})

# When a job is hurt -> how often that is chosen.
MOMENTS = {"any time": 6, "start": 2, "end": 2, "cancel": 1}
SAMPLES_OF_EPOCHS = {2: 200000, 20: 20000, 60: 8192, 150: 2000}


FASHION = {
    "data.format": "idx", "data.path": "/usr/share/datasets/fashion-mnist", "data.mean": 0.286, "data.stddev": 0.353, "data.exchange": "ring",
    "model.name": "mlp", "model.hidden": "[256]", "learning_rate.base": 0.00625, "learning_rate.scaling": "linear",  # as few may be left
    "learning_rate.warmup_epochs": 1, "train.epochs": 12,
    "train.batch_size": 32, "exchange.algorithm": "gossip-grad", "workers.min": 8, "workers.max": 8, "workers.threads": 1}


class Plan:
    """`settings`: the job's fields, as --set takes them. `strikes`: (seconds to wait before it, name of the fault, its own random
    numbers); whom a fault hits depends on who is there. `first_workers`, `most_workers`, `connected`: of the cluster. `flaws`: that its
    first daemons have from their start, by name. `samples`: of the training set. FOLDER in a setting is the trial's. `network`: faults are
    those of a network between machines, for the most part. `only`: these kinds of faults. `slow`: see target.Programs; the job is that
    much shorter."""

    first_workers, most_workers = 5, 6
    alike = False  # so that the pace of two jobs can be compared

    def __init__(self, seed, algorithm=None, network=False, only=None, slow=1):
        chance = random.Random(seed)
        self.seed, self.only = seed, only
        self.method = dict(chance.choice([method for method in METHODS if algorithm in (None, method["algorithm"])]))
        self.moment = chance.choices(list(MOMENTS), MOMENTS.values())[0]
        linked = chance.random() < 0.5 or any(faults.FAULTS[kind].needs == "links" for kind in faults.FAULTS.keys() & set(only or ()))
        self.connected = "machines" if network else "links" if linked else "loopback"
        self.job_first = chance.random() < 0.3
        self.workers = 4 if "schedule" in self.method else chance.choice([3, 4, 4, 5])
        self.settings = self._settings(chance, slow)
        self.samples = self.settings["data.train_samples"]
        self.strikes = self._strikes(chance)
        self.cancel_after = chance.choice([0, 0.05, 0.3, 1, 3])
        self.flaws = self._flaws(chance)
        if chance.random() < 0.4:
            self.settings["checkpoint.folder"] = "FOLDER/checkpoints"
        if chance.random() < 0.5:
            self.settings["model.output"] = "FOLDER/trained.safetensors"

    def _flaws(self, chance):
        workers = [f"w{number}" for number in range(self.first_workers)]
        return {**self._dealt(chance, faults.FLAWS_OF_WORKERS, workers, 0.1), **self._dealt(chance, faults.FLAWS_OF_COORDINATORS, ["coordinator"], 0.2)}

    def _dealt(self, chance, kinds, names, share):
        possible = [kind for kind in kinds if self._wanted(kind)]
        return {name: chance.choice(possible) for name in names if possible and chance.random() < (0.5 if self.only else share)}

    def _wanted(self, kind):
        return not self.only or kind in self.only

    def method_text(self):
        return " ".join(value if name == "algorithm" else f"{name}={value}" for name, value in self.method.items())

    def _settings(self, chance, slow):
        exchange = dict(self.method)
        if exchange.get("payload") == "gradients":
            exchange["average_every"] = 20
        if exchange["algorithm"] in WITH_DEADLINE:
            exchange["deadline_seconds"] = chance.choice([0.5, 5])
        if chance.random() < 0.15:
            exchange["final_average"] = "false"
        least = self.workers if "schedule" in self.method else chance.choice([self.workers, self.workers - 1])
        self.epochs = chance.choice(list(SAMPLES_OF_EPOCHS))
        samples, tests, side, hidden = SAMPLES_OF_EPOCHS[self.epochs], chance.choice([256, 256, 20000]), 16, 64
        if self.moment == "start":
            self.epochs, samples, tests, side = 2, 100000, 100000, 8
        elif self.moment == "end":  # the last evaluation takes long
            self.epochs, samples, tests, side, hidden = chance.choice([1, 2, 3]), 10000, 300000, 8, 1024
        elif self.moment == "cancel":  # never ends
            self.epochs, samples = 900000, 4000
        return {
            **{f"exchange.{name}": value for name, value in exchange.items()},
            "data.exchange": chance.choice(["ring", "none"]), "data.format": "synthetic", "data.shape": f"[1,{side},{side}]",
            "data.train_samples": samples // slow, "data.test_samples": tests // slow, "model.name": "mlp", "model.hidden": f"[{hidden}]",
            "train.epochs": self.epochs, "train.batch_size": 32, "train.seed": self.seed,
            "train.evaluate_every_epochs": chance.choice([0, 1, 5]), "workers.min": least, "workers.max": self.workers,
            "workers.threads": 1}

    def _strikes(self, chance):
        return self._draw(chance, *self._rhythm(chance))

    def _rhythm(self, chance):
        first, pace, count = chance.choice([0, 0.3, 1, 3]), chance.choice([0.3, 1, 2.5]), chance.randint(2, 8)
        if self.moment == "start":
            first, pace, count = chance.uniform(0, 0.5), chance.choice([0.1, 0.5]), chance.randint(1, 4)
        elif self.moment == "end":
            first, pace = chance.uniform(0, 0.5), chance.choice([0.03, 0.2])
        return first, pace, count

    def _draw(self, chance, first, pace, count):
        possible = {name: fault.weight for name, fault in faults.FAULTS.items() if fault.needs in (None, self.connected) and self._wanted(name)}
        if not possible:
            return []
        return [(chance.expovariate(1 / pace) if index else first, chance.choices(list(possible), possible.values())[0],
                 random.Random(chance.getrandbits(64))) for index in range(count)]


class TrainingPlan(Plan):
    """Eight workers learn Fashion-MNIST, to see what faults cost in accuracy. The network, the data and the order of faults differ from
    seed to seed, nothing else; `strikes`: how many faults are drawn."""

    first_workers, most_workers = 8, 10
    alike = True

    def __init__(self, seed, strikes):
        chance = random.Random(f"training {seed}")
        self.only = None
        self.seed, self.method, self.moment = seed, {"algorithm": "gossip-grad"}, "any time"
        self.connected, self.job_first, self.workers, self.cancel_after = "links", False, 8, 0
        self.epochs, self.samples = FASHION["train.epochs"], 60000
        self.settings = {**FASHION, "train.seed": seed}
        self.strikes = self._draw(chance, 1, 1.2, strikes)
        self.flaws = {}
