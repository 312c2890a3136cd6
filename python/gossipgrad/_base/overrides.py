# SPDX-License-Identifier: Apache-2.0
"""The arguments by which a script overrides the package's guesses about its model (docs/guesses.md)."""

from __future__ import annotations

from dataclasses import dataclass

from .errors import Error, require_flag


@dataclass(frozen=True)
class Overrides:
    """The keyword arguments of gossipgrad.join(), which the adapters take too."""

    reseed: bool = True
    adam_correction: bool = True
    weight_copies: list[str] | tuple[str, ...] | None = None
    keep_zeros: bool = True

    def __post_init__(self) -> None:
        require_flag("adam_correction", self.adam_correction)
        require_flag("keep_zeros", self.keep_zeros)
        keys = () if self.weight_copies is None else self.weight_copies
        if not isinstance(keys, (list, tuple)) or not all(isinstance(key, str) for key in keys):
            raise Error(f"weight_copies must be None or a list of keys of optimizer.state, not {keys!r}")
