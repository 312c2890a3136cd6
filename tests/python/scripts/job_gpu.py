# SPDX-License-Identifier: Apache-2.0
"""Sets up the GPU of a job's script, so that the mock also sees what the worker does with the shared memory."""

import sys

from devices import mock_cuda

import gossipgrad
from gossipgrad._exchange import sign_self_test
from gossipgrad._exchange.buckets import Buckets
from gossipgrad._exchange.signs import Signs
from gossipgrad._exchange.slots import Slots


def _hand_over(kind, name, memory_of, is_at_end=False):
    """Declares that the worker may use the memory from the start of that method on, or from its end."""
    inner = getattr(kind, name)

    def method(*arguments):
        if not is_at_end:
            mock_cuda.use_on_host(memory_of(*arguments), "the worker")
        inner(*arguments)
        if is_at_end:
            mock_cuda.use_on_host(memory_of(*arguments), "the worker")

    setattr(kind, name, method)


def select(has_triton=False):
    """Returns this process's GPU."""
    if mock_cuda:
        _hand_over(Slots, "_offer", lambda _, slot: slot)
        _hand_over(Slots, "_take", lambda _, lane, slot, keys: slot, is_at_end=True)
        _hand_over(Buckets, "_offer", lambda buckets: buckets._hosts[buckets._ready])
        _hand_over(Buckets, "finish", lambda buckets: buckets._shared, is_at_end=True)
        _hand_over(Signs, "serve", lambda signs, keys: signs._memory, is_at_end=True)
    if not has_triton:
        sys.modules["gossipgrad._exchange.sign_kernel"] = None
    elif mock_cuda:
        from gossipgrad._exchange import sign_kernel

        sign_kernel.ROWS = 64  # The interpreter takes a tenth of a second for a program of any size.
    device = gossipgrad.select_device()
    assert device.type == "cuda", "the test lacks the mark `gpu`"
    return device


def await_sign_kernel(device):
    """Returns when sign-mean's kernel has passed its self-test."""
    failure = sign_self_test.start(device).result(600)
    assert not failure, failure
