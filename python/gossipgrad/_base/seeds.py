# SPDX-License-Identifier: Apache-2.0
"""The seeds of a job: the script's own, unless the job file sets one."""

from __future__ import annotations

import contextlib
import hashlib
import random
import sys
from collections.abc import Callable, Iterator

import torch

_SEED_AT_IMPORT = torch.initial_seed()


def derive(*parts: object) -> int:
    """31 bits, which every library takes."""
    return int.from_bytes(hashlib.sha256(repr(parts).encode()).digest()[:4], "little") >> 1


def seed_generators(seed: int) -> None:
    """Seeds the global generators of torch's CPU, of Python and of numpy."""
    torch.default_generator.manual_seed(seed)
    random.seed(seed + 1)
    if numpy := sys.modules.get("numpy"):
        numpy.random.seed(seed + 2)


def save_generators() -> Callable[[], None]:
    """Returns a function that puts those generators back into their present state."""
    of_torch = torch.default_generator.get_state()
    of_python = random.getstate()
    numpy = sys.modules.get("numpy")
    of_numpy = numpy and numpy.random.get_state()

    def restore() -> None:
        torch.default_generator.set_state(of_torch)
        random.setstate(of_python)
        if numpy:
            numpy.random.set_state(of_numpy)

    return restore


@contextlib.contextmanager
def global_seed(seed: int) -> Iterator[None]:
    restore = save_generators()
    try:
        seed_generators(seed)
        yield
    finally:
        restore()


class Seeds:
    """Attributes:
    differ: the script has given each of the first workers another seed.
    """

    def __init__(self, job_seed: int, job_decides: bool, process: int) -> None:
        self._job_seed, self._job_decides, self._process = job_seed, job_decides, [process] if process else []
        self._own: int | None = None
        self.differ = False

    def own(self, rank: int, view: int) -> int:
        """job.seed, which the first call fixes."""
        self._own = derive(self.base(), rank, view, *self._process) if self._own is None else self._own
        return self._own

    def base(self) -> int:
        """That of torch.manual_seed(); the job's if the job file sets one, or the script has set none."""
        seed = torch.initial_seed()
        unseeded = seed == _SEED_AT_IMPORT and seed >= 2**32  # torch starts with 53 or more random bits
        return self._job_seed if self._job_decides or unseeded else seed

    def separate(self, rank: int, view: int, step: int, fresh: bool) -> None:
        """Gives the global generators streams of their own. `fresh`: the job begins with this step."""
        place = (rank, view, step, *self._process)
        seed = derive(self.base(), *place)
        if self._job_decides or not (fresh and self.differ):
            torch.manual_seed(seed)
        # Each follows from its own state, since a script may seed one of them alone. All are Mersenne Twisters, so
        # they must not share a seed.
        random.seed(seed + 1 if self._job_decides else derive(random.getrandbits(64), "random", *place))
        if "numpy" in sys.modules:
            numpy = sys.modules["numpy"].random
            numpy.seed(seed + 2 if self._job_decides else derive(numpy.bytes(8), "numpy", *place))
