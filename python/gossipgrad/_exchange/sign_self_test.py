# SPDX-License-Identifier: Apache-2.0
"""Checks the kernel of sign-mean against torch's operations, on the device that will run it.

The sample's numbers have few bits, so that both must move the weights to exactly the same values.
"""

from __future__ import annotations

import functools
import math
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, cast

import torch
from torch import Tensor

from .._protocol.messages import Message
from .._replica.mirror import Followers
from .flat_weights import Entry
from .sign_fused import FusedStep
from .sign_rule import BLOCK
from .sign_state import Blocks, Chunk, SignState

_TENSORS = {
    "exact": (300, torch.float32),
    "plain": (9 * BLOCK, torch.float32),
    "positive": (BLOCK, torch.float16),
    "mastered": (200, torch.bfloat16),
    "narrow": (BLOCK, torch.bfloat16),
}
_EXACT_ROWS = 2
# Each of these rows takes its own branch of the rule.
_SWINGS, _SWINGS_SLOWLY, _PEAKS_SWING, _JUMPS, _MASKED, _MASKED_AND_LATE, _FROZEN, _AT_REST, _DIVERGED = range(2, 11)
_TRAINING = {"decay": 0.75, "pull": 0.25, "unites": False, "renews": False}
# The keys of a step, whether it is answered, and whether it is sent.
_CASES = (
    (_TRAINING | {"renews": True}, True, True),
    (_TRAINING | {"decay": 1}, False, True),
    (_TRAINING, True, False),
    (_TRAINING | {"decay": 0, "pull": 0, "unites": True}, True, True),
)
_TOLERANCES = {"gain": 1e-4, "level": 1e-4, "scales": 2**-7, "exact values": 2**-7}  # These are relative.


class _Sample:
    """A state in the middle of a training, with its answers. All samples are equal."""

    def __init__(self, device: torch.device) -> None:
        self._device = device
        self._generator = torch.Generator().manual_seed(0)
        weights = {name: self._draw(size).to(dtype) for name, (size, dtype) in _TENSORS.items()}
        weights["positive"].abs_()
        weights["exact"][::3] = 0
        plain = weights["plain"].view(-1, BLOCK)
        plain[_MASKED - _EXACT_ROWS : _FROZEN - _EXACT_ROWS, ::3] = 0
        iterates = {"mastered": [self._draw(200)], "narrow": [self._draw(BLOCK).half(), self._draw(BLOCK)]}
        self.followers: Followers = {"mastered": weights["mastered"].float() + 2**-12}, iterates
        entries = []
        rows = 0
        for name, weight in weights.items():
            entries.append(Entry(name, 0, len(weight), rows * BLOCK))
            rows += math.ceil(len(weight) / BLOCK)
        self.state = SignState(weights, entries, _EXACT_ROWS)
        self.answers = self.state.new_blocks(rows, _EXACT_ROWS)
        self._fill_message(self.answers)
        self._fill_message(self.state.own)
        self._fill_state()
        self.answers.records.view(torch.float32)[:, -1] = 0.75
        self.answers.records.view(torch.float32)[_MASKED_AND_LATE, -1] = 0
        plain[_DIVERGED - _EXACT_ROWS, 0] = math.inf

    def _bytes(self, *shape: int) -> Tensor:
        return torch.randint(256, shape, generator=self._generator, dtype=torch.uint8, device="cpu").to(self._device)

    def _draw(self, *shape: int) -> Tensor:
        """Returns values between -1 and 1, none of which is zero."""
        return (self._bytes(*shape).float() - 127.5) / 128

    def _fill_message(self, message: Blocks) -> None:
        records, exact = message
        records[:, :32] = self._bytes(len(records), 32)
        records[:, 32:64] = ~records[:, :32]
        records[_MASKED:_FROZEN, 32:64] = self._bytes(2, 32)
        records.view(torch.float32)[:, -2] = self._draw(len(records)).abs() / 8
        records[_AT_REST] = 0
        exact.copy_(self._draw(*exact.shape) / 8).masked_fill_(self._draw(*exact.shape) > 0.5, -0.0)

    def _fill_state(self) -> None:
        state = self.state
        state.drift.copy_(self._draw(state.rows, BLOCK) / 16)
        state.old[1:] = self._bytes(state.rows - 1, 32)
        state.gain.copy_((self._bytes(state.rows, 1) % 8 + 9).float() / 16)
        state.level[1:] = 1
        state.level[_JUMPS] = 1 / 8
        lead = self._draw(state.rows, BLOCK)
        state.own.records[[_SWINGS, _PEAKS_SWING], :32] = 0
        state.own.records[[_SWINGS, _PEAKS_SWING], 32:64] = 255
        state.old[_SWINGS_SLOWLY] = 255
        lead[[_SWINGS, _SWINGS_SLOWLY]] += 1 / 4
        lead[_PEAKS_SWING, 0] = 32
        state.level[_PEAKS_SWING] = 32
        lead[_FROZEN, ::2] = 0
        lead[_AT_REST] = 0
        weights = state.read(slice(0, state.rows), self.followers[0])
        state.anchor.copy_(weights - lead)
        state.positive.least.copy_(weights.amin(1))
        state.positive.begin_pass()
        state.positive.least.zero_()

    def results(self) -> dict[str, Tensor]:
        state = self.state
        masters, iterates = self.followers
        followers = [*masters.values(), *(each for tensors in iterates.values() for each in tensors)]
        finite = [row for row in range(state.rows) if row != _DIVERGED]
        return {
            "anchor": state.anchor.view(torch.int32),
            "drift": state.drift,
            "weights": torch.cat([each.float() for each in (*state.weights.values(), *followers)]),
            "least weights": state.positive.least,
            "old signs": state.old,
            "gain": state.gain[finite],
            "level": state.level[finite],
            "signs": state.own.records[finite, :64],
            "scales": state.own.records.view(torch.float32)[:, -2:],
            "exact values": state.own.exact,
            "exact signs": state.own.exact.signbit(),
        }


def check(device: torch.device) -> None:
    """Raises ArithmeticError if the kernel disagrees with torch, or whatever keeps it from running."""
    for keys, is_answered, is_sent in _CASES:
        found = _Sample(device)
        expected = _Sample(device)
        fused = FusedStep(found.state)
        fused.locate(found.followers)
        for rows in (slice(0, _EXACT_ROWS), slice(_EXACT_ROWS, found.state.rows)):
            chunk = Chunk(rows, is_answered, is_sent)
            answers = Blocks(found.answers.records[rows].clone(), found.answers.exact)
            fused.step(chunk, answers, cast(Message, keys))
            expected.state.step(chunk, answers, cast(Message, keys), expected.followers)
        for (name, ours), theirs in zip(found.results().items(), expected.results().values()):
            if not torch.allclose(ours.double(), theirs.double(), _TOLERANCES.get(name, 0), 0, equal_nan=True):
                raise ArithmeticError(f"the kernel and torch disagree on the {name}")


@functools.cache
def start(device: torch.device) -> Future[str]:
    """Compiles and checks the kernel on a thread, once. The result says why it cannot be used, or is empty."""
    executor = ThreadPoolExecutor(1, "gossipgrad-compiler")
    failure = executor.submit(_failure_on, device)
    executor.shutdown(wait=False)
    return failure


def _failure_on(device: torch.device) -> str:
    cuda: Any = torch.cuda
    try:
        cuda.set_device(device)  # A new thread would otherwise make a context on GPU 0.
        # On the script's stream, each of the check's many waits would last for a step.
        with torch.no_grad(), cuda.stream(cuda.Stream(device)):
            check(device)
    except Exception as error:  # A missing library, Triton's compiler and the driver all have their own.
        return f"{type(error).__name__}: {error}"
    return ""
