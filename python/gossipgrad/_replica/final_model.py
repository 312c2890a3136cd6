# SPDX-License-Identifier: Apache-2.0
"""What a script does to its model between its last step and job.finish(), such as loading its best weights."""

import torch

from .._base import files
from .._base.dtensor import local
from .._base.errors import Error
from .._base.fingerprint import fingerprint
from .broadcast import tensors_of
from .replica import Replica

_RESIDUE = 1e-6  # of a tensor's largest value
_MAX_KEPT = 0.999  # of the values of a pruned tensor
_PIECE = 1 << 22  # values


class Edits:
    def __init__(self, replica: Replica) -> None:
        self._replica, self._weights = replica, replica.model.weights
        self._trained: dict[str, int] = {}  # fingerprints: of the weights when the script left a loop
        self._final: dict[str, int] = {}  # of all tensors after the final average
        self._left_intact = False
        self._zeros: dict[int, torch.Tensor] = {}  # masks, by piece

    def mark(self, with_values: bool) -> None:
        self._left_intact = self._is_intact()
        self._trained = {name: fingerprint(weight) for name, weight in self._weights.items() if with_values}

    def forget(self) -> None:
        self._trained, self._left_intact = {}, False

    def converted(self) -> bool:
        """Whether the script has replaced tensors since mark(), as by .half() or by merging layers."""
        return self._anywhere(self._left_intact and not self._is_intact())

    def _anywhere(self, found: bool) -> bool:
        return any(self._replica.model.group.gather(found))

    def _is_intact(self) -> bool:
        try:
            self._replica.verify()
        except Error:
            return False
        return True

    def since_mark(self) -> bool:
        return self._anywhere(any(fingerprint(self._weights[name]) != bits for name, bits in self._trained.items()))

    def backup(self) -> files.Backup:
        """Of what an average changes."""
        return files.Backup([*self._weights.values(), *self._replica.model.statistics.values()])

    def _pieces(self) -> list[torch.Tensor]:
        return [piece for weight in self._weights.values() for piece in files.pieces(local(weight), _PIECE)]

    def note_zeros(self) -> None:
        """Call after the last step. A few zeros are chance."""
        pieces = enumerate(self._pieces() if self._replica.model.overrides.keep_zeros else ())
        self._zeros = {i: piece == 0 for i, piece in pieces if piece.count_nonzero() < _MAX_KEPT * piece.numel()}

    def restore_zeros(self) -> None:
        """The last exchange moves pruned weights by amounts that cancel in the final average only up to rounding."""
        pieces = self._pieces()
        while self._zeros:
            index, zeros = self._zeros.popitem()
            size = pieces[index].abs()
            residue = max(_RESIDUE, torch.finfo(size.dtype).eps / 8)
            pieces[index].masked_fill_(zeros.to(size.device) & (size < residue * size.max()), 0)

    def mark_final(self) -> None:
        self._final = {name: fingerprint(tensor) for name, tensor in tensors_of(self._replica.model.module).items()}

    def publish_final(self) -> bool:
        """Returns whether the worker's copy of the final model is out of date."""
        if self._anywhere(not self._is_intact()):  # the job's result stays the trained model
            return False
        before = self._final
        self.mark_final()
        return self._anywhere(self._final != before)
