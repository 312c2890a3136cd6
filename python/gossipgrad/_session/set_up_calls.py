# SPDX-License-Identifier: Apache-2.0
"""Repeats the results of job.gather() and job.agree() before the loop for a process that starts later.

The first workers made these calls together. A joining worker, or a script that starts again, has nobody to ask, so it
gets their results with its `hello` (docs/formats/script-protocol.md).
"""

from __future__ import annotations

import hashlib
from typing import Any

import torch

from .._base import safetensors

_MAX_BYTES = 256 << 10  # Of all results. Further ones are kept as checksums.
_CHECKSUM = "#"


def _checksum(values: list[Any]) -> str:
    digests = (hashlib.sha256(safetensors.dumps(value)).digest() for value in values)
    return f"{_CHECKSUM}{len(values)}:{hashlib.sha256(b''.join(digests)).hexdigest()}"


class SetUpCalls:
    """Holds one word for each call: its values in hexadecimal, or their number and checksum."""

    def __init__(self, text: str) -> None:
        self._words = text.split()
        self._replayed = 0

    @property
    def text(self) -> str:
        return " ".join(self._words)

    def record(self, values: list[Any]) -> None:
        file = safetensors.dumps(values)
        fits = len(self.text) // 2 + len(file) <= _MAX_BYTES
        self._words.append(file.hex() if fits else _checksum(values))

    def replay(self, method: str, own: Any, device: torch.device) -> list[Any]:
        """Returns the result of the next call.

        Raises:
            RuntimeError: It is not known. One of the package's own errors would fail the whole job.
        """
        call = f"gossipgrad: this worker cannot join, since its job.{method}() before the loop"
        if self._replayed == len(self._words):
            raise RuntimeError(f"{call} has no counterpart among the first workers' calls")
        word = self._words[self._replayed]
        self._replayed += 1
        if not word.startswith(_CHECKSUM):
            return list(safetensors.loads(bytearray.fromhex(word), device))
        values = [own] * int(word.removeprefix(_CHECKSUM).partition(":")[0])
        if _checksum(values) != word:
            raise RuntimeError(
                f"{call} needs the first workers' values, and the job keeps only {_MAX_BYTES >> 10} KiB of those. "
                "Agree on a seed or a path instead, and compute the large value from it"
            )
        return values
