# SPDX-License-Identifier: Apache-2.0
"""Stands in for the time that Triton's compiler takes."""

import contextlib
import os
import threading
import time

from .runtime import count, report

_may_finish = threading.Event()
_may_finish.set()


def is_real():
    """Returns whether Triton's JIT, ptxas and launcher run too. The mock's driver ignores what they make."""
    return bool(os.environ.get("MOCK_CUDA_JIT"))


def pretend(name):
    """Returns when the compilation of that kernel would end."""
    count("compilations", 1)
    time.sleep(float(os.environ.get("MOCK_CUDA_COMPILE_SECONDS", 0)))
    if not _may_finish.wait(float(os.environ.get("MOCK_CUDA_HANG_SECONDS", 120))):
        report("compiler", f"the program waits for the compilation of {name}")
        _may_finish.set()


@contextlib.contextmanager
def held():
    """Lets no compilation end inside the block, so a wait for one is a finding on a machine of any speed."""
    _may_finish.clear()
    try:
        yield
    finally:
        _may_finish.set()
