# SPDX-License-Identifier: Apache-2.0
"""Runs collectives beside the program, one after the other, and gives it torch's kind of handle for each.

Under NCCL the caller's thread queues them on a side stream, so that all ranks launch their kernels in one order. Gloo
blocks, so there they run on a thread. The timeout of the process group ends every wait.
"""

from __future__ import annotations

import contextlib
import datetime
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor

from ..._base.streams import Mark, SideStream, borrowed


def _addresses(tensor: Tensor) -> range:
    last = sum((size - 1) * stride for size, stride in zip(tensor.shape, tensor.stride()))
    return range(tensor.data_ptr(), tensor.data_ptr() + (last + 1) * tensor.itemsize)


class Work(dist.Work):
    """One collective. On a GPU, waiting for it or for its future makes the current stream wait."""

    def __init__(self, output: Tensor) -> None:
        super().__init__()
        self._output = output
        self._has_run = threading.Event()
        self._device_event: Any = None
        self._error: Exception | None = None
        self._future: Any = torch.futures.Future(devices=[output.device] if output.is_cuda else None)

    def complete(self, error: Exception | None) -> None:
        """Runs the future's callbacks. Call it on the stream that has written the output."""
        self._error = error
        if self._output.is_cuda and not error:
            self._device_event = torch.cuda.current_stream(self._output.device).record_event()
        self._has_run.set()
        if error:
            self._future.set_exception(error)
        else:
            self._future.set_result([self._output])

    def wait(self, timeout: datetime.timedelta | None = None) -> bool:
        if not self._has_run.wait(timeout.total_seconds() if timeout else None):
            raise RuntimeError(f"gossipgrad: timed out after {timeout} waiting for the other ranks of a collective")
        if self._error:
            raise self._error
        if self._device_event is not None:
            torch.cuda.current_stream(self._output.device).wait_event(self._device_event)
        return True

    def wait_if_it_writes(self, tensor: Tensor) -> None:
        ours, theirs = _addresses(self._output), _addresses(tensor)
        if ours.start < theirs.stop and theirs.start < ours.stop:
            self._has_run.wait()

    def synchronize(self) -> None:
        self.wait()

    def block_current_stream(self) -> None:
        self.wait()

    def get_future(self) -> Any:
        return self._future

    def is_completed(self) -> bool:
        return self._has_run.is_set() and (self._device_event is None or self._device_event.query())

    def is_success(self) -> bool:
        return self._error is None

    def exception(self) -> Exception | None:
        return self._error

    def result(self) -> list[Tensor]:
        self.wait()
        return [self._output]


class WorkQueue:
    """Once an action has failed, all later ones fail too, since the ranks' messages would no longer match."""

    def __init__(self, device: torch.device, blocks_host: bool) -> None:
        self._device = device
        self._executor = ThreadPoolExecutor(1, "gossipgrad-collectives") if blocks_host else None
        self._thread: threading.Thread | None = None  # The one that runs the actions.
        self._error: Exception | None = None
        self._unfinished: set[Work] = set()
        self._stream = SideStream(device)

    def submit_overlapping(self, begin: Callable[[], Callable[[], None]], output: Tensor, source: Tensor) -> Work:
        """Submits the action that `begin` returns. On a CPU it begins at once, beside the calls that are under way.

        On a GPU, their copies would take memory, and NCCL would run them in turn anyway.
        """
        if not output.is_cpu or self._error:
            return self.submit(lambda: begin()(), output, source)
        if threading.current_thread() is not self._thread:
            for work in list(self._unfinished):
                work.wait_if_it_writes(source)
        return self.submit(begin(), output)

    def submit(self, action: Callable[[], object], output: Tensor, *inputs: Tensor) -> Work:
        """Runs the action after the earlier ones, and after what the current stream has queued so far."""
        work = Work(output)
        self._unfinished.add(work)
        ready = Mark(self._device)
        with self._stream.current():
            for tensor in output, *inputs:
                borrowed(tensor)
        # A future's callback runs on the thread, and may wait for a collective of its own.
        if self._executor is None or threading.current_thread() is self._thread:
            self._run(action, work, ready)
        else:
            self._executor.submit(self._run, action, work, ready)
        return work

    def _run(self, action: Callable[[], object], work: Work, ready: Mark) -> None:
        self._thread = threading.current_thread()
        with contextlib.ExitStack() as stack:
            try:
                stack.enter_context(self._stream.current())
                ready.wait()
                if self._error is None:
                    action()
            except Exception as error:  # The program gets it when it waits.
                self._error = error
            work.complete(self._error)
            self._unfinished.discard(work)
