# SPDX-License-Identifier: Apache-2.0
"""Repeats the results of job.gather() and job.agree() before the loop for a process that starts later.

A joining worker has nobody to ask, and resumed workers would agree on another random seed or name. So they get the
first workers' results with their `hello` (worker/script/protocol/README.md).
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


def _values_in(word: str, device: torch.device) -> list[Any]:
    return list(safetensors.loads(bytearray.fromhex(word), device))


class SetUpCalls:
    """Holds one word for each call: its values in hexadecimal, or their number and checksum."""

    def __init__(self, earlier: str) -> None:
        """`earlier` is the `text` of an earlier process, or empty."""
        self._earlier, self._last = iter(earlier.split()), earlier.rpartition(" ")[2]
        self._words: list[str] = []

    @property
    def text(self) -> str:
        return " ".join(self._words)

    def last(self) -> Any:
        """Returns the first value of the earlier process's last call, or None if that is not known."""
        return None if self._last[:1] in ("", _CHECKSUM) else _values_in(self._last, torch.device("cpu"))[0]

    def record(self, values: list[Any]) -> None:
        """Notes the result of a gather, which a resumed job makes again with its present workers."""
        next(self._earlier, None)
        self._append(values)

    def settle(self, value: Any, device: torch.device) -> Any:
        """Returns the value that the job has agreed on in this call before it resumed, or else `value`."""
        word = next(self._earlier, _CHECKSUM)
        if not word.startswith(_CHECKSUM) and type(first := _values_in(word, device)[0]) is type(value):
            value = first
        self._append([value])
        return value

    def replay(self, method: str, own: Any, device: torch.device) -> list[Any]:
        """Returns the result of a joining worker's next call.

        Raises:
            RuntimeError: It is not known. One of the package's own errors would fail the whole job.
        """
        call = f"gossipgrad: this worker cannot join, since its job.{method}() before the loop"
        if (word := next(self._earlier, None)) is None:
            raise RuntimeError(f"{call} has no counterpart among the first workers' calls")
        self._words.append(word)
        if not word.startswith(_CHECKSUM):
            return _values_in(word, device)
        values = [own] * int(word.removeprefix(_CHECKSUM).partition(":")[0])
        if _checksum(values) != word:
            raise RuntimeError(
                f"{call} needs the first workers' values, and the job keeps only {_MAX_BYTES >> 10} KiB of those. "
                "Agree on a seed or a path instead, and compute the large value from it"
            )
        return values

    def _append(self, values: list[Any]) -> None:
        file = safetensors.dumps(values)
        fits = sum(map(len, self._words)) // 2 + len(file) <= _MAX_BYTES
        self._words.append(file.hex() if fits else _checksum(values))
