# SPDX-License-Identifier: Apache-2.0
"""A process that answers each line of JSON with a line of JSON: gg-bench-data or peer.py."""
import json
import select
import subprocess
from typing import Any

ANSWER_SECONDS = 300


class Side:
    """Use as a context manager."""

    def __init__(self, *command: str) -> None:
        self.name = command[-1]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def ask(self, **request: Any) -> Any:
        """RuntimeError: the process has ended or does not answer."""
        assert self.process.stdin and self.process.stdout
        print(json.dumps(request), file=self.process.stdin, flush=True)
        if not select.select([self.process.stdout], [], [], ANSWER_SECONDS)[0]:
            raise RuntimeError(f"{self.name} has not answered within {ANSWER_SECONDS} s")
        line = self.process.stdout.readline()
        if not line:
            raise RuntimeError(f"{self.name} has ended")
        return json.loads(line)

    def __enter__(self) -> "Side":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.communicate()
