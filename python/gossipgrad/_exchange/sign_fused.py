# SPDX-License-Identifier: Apache-2.0
"""Launches the kernel of sign-mean, and tells it where the weights are.

The table has a line of integers for each entry: its offset, its length, and an address and a type for each of its
tensors. These are the master or else the weight, then the weight if it has a master, then the iterates. Type 0 stands
for no tensor.
"""

from __future__ import annotations

import torch
from torch import Tensor

from .._base import staging
from .._base.dtensor import first_value, shard
from .._protocol.messages import Message
from .._replica.mirror import Followers
from .sign_state import Blocks, Chunk, SignState

_TYPES = {torch.float32: 1, torch.bfloat16: 2, torch.float16: 3}  # sign_kernel.py has the same numbers.


class FusedStep:
    """Does what `SignState.step` does, for any number of rows in one launch. It needs Triton."""

    def __init__(self, state: SignState) -> None:
        self._state = state
        self._starts = [entry.first - first_value(state.weights[entry.name]) for entry in state.entries]
        self._lines: list[list[int]] = []

    def locate(self, followers: Followers) -> bool:
        """Looks up the tensors. Call it before each pass, since the script may replace their memory.

        Returns false if one is on another device or of another type than the kernel knows. It waits for the device
        only if a tensor has moved.
        """
        lines = []
        for entry, start in zip(self._state.entries, self._starts):
            line = [entry.offset, entry.length]
            for tensor in self._tensors(entry.name, followers):
                if tensor is None:
                    line += [0, 0]
                elif tensor.device == self._state.device and tensor.dtype in _TYPES:
                    line += [tensor.data_ptr() + start * tensor.element_size(), _TYPES[tensor.dtype]]
                else:
                    return False
            lines.append(line)
        if lines != self._lines:
            width = max(map(len, lines))
            padded = [line + [0] * (width - len(line)) for line in lines]
            self._table = torch.tensor(padded, dtype=torch.int64, device=self._state.device)
            self._lines = lines
        return True

    def _tensors(self, name: str, followers: Followers) -> list[Tensor | None]:
        masters, iterates = followers
        weight = shard(self._state.weights[name])
        others = [staging.lay_out_like(weight, each) for each in iterates.get(name, ())]
        if name in masters:
            return [staging.lay_out_like(weight, masters[name]), weight, *others]
        return [weight, None, *others] if others else [weight]

    def step(self, chunk: Chunk, answers: Blocks, keys: Message) -> None:
        from .sign_kernel import OPTIONS, ROWS, step_kernel

        state = self._state
        rows = chunk.rows
        tensors = [self._table, state.positive.tensor_of, state.positive.above, state.positive.least]
        tensors += [state.anchor, state.drift, state.old, state.gain, state.level, *state.own, *answers]
        flags = rows.start < state.exact_rows, chunk.is_answered, chunk.is_sent, keys["unites"], keys["renews"]
        with torch.cuda.device(state.anchor.get_device()):
            step_kernel[len(range(rows.start, rows.stop, ROWS)),](
                *(each.view(torch.int16) if each.dtype == torch.bfloat16 else each for each in tensors),
                self._table.shape[1],
                rows.start,
                rows.stop,
                *map(int, flags),
                float(keys["decay"]),
                float(keys["pull"]),
                ROWS,
                **OPTIONS,
            )
