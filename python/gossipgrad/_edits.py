# SPDX-License-Identifier: Apache-2.0
"""What a script does to its model between its last step and job.finish(), such as loading its best weights."""

from __future__ import annotations

import torch

from ._errors import Error
from ._fingerprint import fingerprint
from ._replica import Replica
from ._start import tensors_of


class Edits:
    def __init__(self, replica: Replica) -> None:
        self._replica, self._weights = replica, replica.model.weights
        self._trained: dict[str, int] = {}  # fingerprints: of the weights when the script left a loop
        self._final: dict[str, int] = {}  # of all tensors after the final average

    def mark(self) -> None:
        self._trained = {name: fingerprint(weight) for name, weight in self._weights.items()}

    def forget(self) -> None:
        self._trained = {}

    def since_mark(self) -> bool:
        return any(fingerprint(self._weights[name]) != bits for name, bits in self._trained.items())

    def copy(self) -> list[tuple[torch.Tensor, torch.Tensor]]:
        """What an average changes, each with its present value."""
        tensors = [*self._weights.values(), *self._replica.model.statistics.values()]
        return [(tensor, tensor.detach().to("cpu", copy=True)) for tensor in tensors]

    def mark_final(self) -> None:
        self._final = self._fingerprints()

    def publish_final(self) -> bool:
        """Returns whether the worker's copy of the final model is out of date."""
        try:
            self._replica.verify()
        except Error:  # the script has converted its model; the job's result stays the trained one
            return False
        edited = self._fingerprints() != self._final
        if edited:
            self._replica.overwrite_twins()
        return edited

    def _fingerprints(self) -> dict[str, int]:
        return {name: fingerprint(tensor) for name, tensor in tensors_of(self._replica.model.module).items()}
