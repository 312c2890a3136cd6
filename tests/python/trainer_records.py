# SPDX-License-Identifier: Apache-2.0
"""Starts scripts/usual_trainer.py, and reads what it has recorded."""

import json
import sys
from pathlib import Path

SCRIPTS = Path(__file__).with_name("scripts")


class Records:
    def __init__(self, directory):
        directory.mkdir(exist_ok=True)
        self.directory = directory
        self._events = []
        self._bytes_read = {}

    def command(self, **options):
        shim = [SCRIPTS / "accelerate_on_cpus.py"] if "fsdp" in options else []
        return [sys.executable, *shim, SCRIPTS / "usual_trainer.py", self.directory, json.dumps(options)]

    def events(self, name, rank=None):
        """Returns them in the order of time, without a line that a kill has cut."""
        for path in self.directory.glob("events-*"):
            start = self._bytes_read.get(path, 0)
            lines = path.read_bytes()[start:].split(b"\n")[:-1]
            self._bytes_read[path] = start + sum(len(line) + 1 for line in lines)
            self._events += map(json.loads, lines)
        events = [each for each in self._events if each["event"] == name and rank in (None, each["rank"])]
        return sorted(events, key=lambda each: each["time"])

    def steps(self, name="step_end"):
        return [each["step"] for each in self.events(name, rank=0)]

    def samples(self):
        """A step that was repeated with other samples appears twice."""
        return {(each["step"], each["rank"], *each["samples"]) for each in self.events("step_end")}

    def distance(self, other):
        """Returns the largest difference between the final weights."""
        ours, theirs = (json.loads((each.directory / "weights").read_text()) for each in (self, other))
        return max(abs(a - b) for a, b in zip(ours, theirs, strict=True))
