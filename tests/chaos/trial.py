# SPDX-License-Identifier: Apache-2.0
"""One job from its start to its end, hurt as its plan says."""
import dataclasses
import json
import time

import audit
import checks
import faults
import ledger
import leftovers
import logs
import recovery
import target

OVER = ("Succeeded", "Failed", "Cancelled")
PATIENCE = 100  # seconds after the last fault; a coordinator that was away waits 30 for the workers
START_PATIENCE = 4  # seconds, then a job without enough workers gets another one


@dataclasses.dataclass
class Strike:
    """A fault that has hit somebody; `began` as of time.time()."""
    kind: str
    whom: str
    began: float


@dataclasses.dataclass
class Outcome:
    """`recoveries`: seconds, see recovery.py. `problems`: none when all is well. `excused`: what is amiss, and was not promised.
    `samples`: by cause, see ledger.py."""
    seed: int
    method: str
    moment: str
    state: str = "not submitted"
    seconds: float = 0
    accuracy: float | None = None  # of the averaged model
    samples_per_second: float | None = None  # of the whole job, from its first step to its end
    strikes: list = dataclasses.field(default_factory=list)
    recoveries: list = dataclasses.field(default_factory=list)
    samples: dict = dataclasses.field(default_factory=dict)
    excused: list = dataclasses.field(default_factory=list)
    problems: list = dataclasses.field(default_factory=list)


class Trial:
    """`folder` gets the logs of all processes, the job's description and trial.log."""

    def __init__(self, plan, folder, programs, cache_dir):
        self.plan, self.folder, self.slow = plan, folder, programs.slow
        self.outcome = Outcome(plan.seed, plan.method_text(), plan.moment)
        self.cluster = target.Target(folder, programs, cache_dir, plan.connected, plan.most_workers)

    def run(self):
        began = time.monotonic()
        with self.cluster:
            try:
                self._start()
                self._judge(self._hurt_until_over())
            except target.Broken as problem:
                self.outcome.problems.append(str(problem))
            self.outcome.seconds = time.monotonic() - began
        self.outcome.problems += leftovers.check(self.cluster) + checks.of_sanitizers(self.cluster)
        if self.outcome.state == "Succeeded":
            self._judge_samples()
        self._log(f"problems: {self.outcome.problems}")
        return self.outcome

    def _log(self, text):
        with open(self.folder / "trial.log", "a") as log:
            print(f"{time.strftime('%H:%M:%S', time.gmtime())} {text}", file=log)

    def _flaw_of(self, name):
        """What the daemon fails at on purpose."""
        if name not in self.plan.flaws:
            return ""
        kind = self.plan.flaws[name]
        self.outcome.strikes.append(Strike(kind, name, time.time()))
        self._log(f"{kind}: {name}")
        return {**faults.FLAWS_OF_WORKERS, **faults.FLAWS_OF_COORDINATORS}[kind] + f";seed={self.plan.seed}"

    def _start(self):
        self.cluster.start_coordinator(self._flaw_of("coordinator"))
        if self.plan.job_first:
            self._submit()
        for number in range(self.plan.first_workers):
            self.cluster.add_worker(self._flaw_of(f"w{number}"))
        if not self.plan.job_first:
            self._submit()

    def _submit(self):
        settings = {name: str(value).replace("FOLDER", str(self.folder)) for name, value in self.plan.settings.items()}
        self._log("job " + " ".join(f"{name}={value}" for name, value in settings.items()))
        self.cluster.submit(settings)

    def _hurt_until_over(self):
        """The job's last status."""
        strikes, due, state = list(self.plan.strikes), None, self.outcome.state
        last = since = time.monotonic()
        while True:
            if fallen := checks.ended_by_themselves(self.cluster):
                raise target.Broken(", ".join(fallen))
            self.cluster.thaw()
            status = self.cluster.job()
            now = time.monotonic()
            if status and status["state"] != state:
                self.outcome.state = state = status["state"]
                since = now
                self._log(f"state {state}")
            if state in OVER:
                return status
            if state == "Pending" and now - since > START_PATIENCE * self.slow and len(self.cluster.well()) < self.cluster.most_workers:
                self._log(f"added {self.cluster.add_worker()}, for the job to start")
                since = now
            if strikes and due is None and (self.plan.moment != "end" or state == "Completing"):
                due = now + strikes[0][0]
            if due is not None and now >= due:
                self._strike(*strikes.pop(0)[1:])
                due, last = None, time.monotonic()
            if self.plan.moment == "cancel" and not strikes and now - last > self.plan.cancel_after:
                self.cluster.ggctl("cancel", "chaos")
            if now - last > PATIENCE * self.slow:
                raise target.Broken(f"{state} {now - last:.0f} s after the last fault")
            time.sleep(0.1)

    def _strike(self, kind, chance):
        began = time.time()
        whom = faults.FAULTS[kind].strike(self.cluster, chance)
        if whom:
            self.outcome.strikes.append(Strike(kind, whom, began))
        self._log(f"{kind}: {whom or 'nobody to hit'}")

    def _judge(self, status):
        outcome, cluster = self.outcome, self.cluster
        (self.folder / "status.json").write_text(json.dumps(status, indent=1))
        records_of = {name: logs.records(cluster.log_of(name)) for name in ("coordinator", *cluster.workers)}
        if checks.nobody_could_write(status, self.plan, cluster.daemons, records_of):
            outcome.excused.append("the trained model was not written: all who had it were hurt")
        else:
            outcome.problems += checks.of_result(status, self.plan)
        outcome.problems += checks.of_model(status, self.plan, self.folder)
        outcome.accuracy = (status.get("result") or {}).get("test_accuracy")
        outcome.samples_per_second = _pace(status, self.plan) if self.plan.alike else None
        cluster.thaw(everybody=True)
        outcome.problems += checks.of_workers_after(cluster)
        outcome.problems += checks.ended_by_themselves(cluster)
        outcome.recoveries = recovery.seconds_after_kills(cluster.daemons, records_of, outcome.strikes, status["events"])
        cluster.end_in_order()

    def _judge_samples(self):
        """When no log grows any more."""
        plan, outcome = self.plan, self.outcome
        job = ledger.Job(plan.samples, plan.epochs, plan.settings["train.batch_size"], plan.settings["data.exchange"] == "ring")
        found = audit.judge(self.folder, job)
        outcome.samples = found.totals
        outcome.problems += found.problems[:3] + ([f"and {len(found.problems) - 3} more"] if len(found.problems) > 3 else [])
        for cause, count in found.totals.items():
            if epochs := [epoch for epoch, why, _ in found.unread if why == cause]:
                outcome.excused.append(f"{count} samples of epochs {epochs} are {cause}")


def _pace(status, plan):
    """Counts each epoch once, whoever has read it how often."""
    result = status.get("result")
    began = [event["time"] for event in status["events"] if event["reason"] == "Running"]
    if not result or not began:
        return None
    return plan.samples * plan.epochs / (logs.moment(status["finished"]) - logs.moment(began[0]))
