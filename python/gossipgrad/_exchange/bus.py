# SPDX-License-Identifier: Apache-2.0
"""Copies between a GPU and shared memory, on streams of their own. On the CPU they happen at once."""

import contextlib
from collections.abc import Iterable
from typing import Any

import torch

from .._base import staging
from .._base.errors import warn

_PORTABLE = 1  # cudaHostRegisterPortable
_cuda: Any = torch.cuda  # torch has no types for most of it


class _Past:
    """An event of the CPU."""

    def query(self) -> bool:
        return True

    def synchronize(self) -> None:
        pass


class Bus:
    """Any thread may use it. Each call selects the device first, or torch would make a context on GPU 0."""

    def __init__(self, weight: torch.Tensor) -> None:
        self.device, self.is_cuda = weight.device, staging.device_type(weight) == "cuda"
        self._pinned: set[int] = set()
        self._down, self._up = (_cuda.Stream(self.device) if self.is_cuda else None for _ in range(2))

    def pin(self, host: torch.Tensor) -> None:
        if not self.is_cuda:
            return
        with _cuda.device(self.device):
            if not (error := int(_cuda.cudart().cudaHostRegister(host.data_ptr(), host.nbytes, _PORTABLE))):
                self._pinned.add(host.data_ptr())
                return
            with contextlib.suppress(RuntimeError):  # the next launch reports that error again, and clears it
                torch.ones(1, device=self.device)
        warn(f"cudaHostRegister failed with error {error}, so copies to and from the GPU hold up each step")

    def unpin(self, host: torch.Tensor) -> None:
        """Waits for all copies."""
        if not self.is_cuda:
            return
        with _cuda.device(self.device):
            for stream in filter(None, (self._down, self._up)):
                stream.synchronize()
            if host.data_ptr() in self._pinned:
                self._pinned.remove(host.data_ptr())
                _cuda.cudart().cudaHostUnregister(host.data_ptr())

    def mark(self) -> Any:
        """An event behind the work of the current stream."""
        return staging.record(self.device) if self.is_cuda else _Past()

    def wait(self, event: Any) -> None:
        """The current stream waits, not the host."""
        if self.is_cuda:
            _cuda.current_stream(self.device).wait_event(event)

    def download(self, pairs: Iterable[tuple[torch.Tensor, torch.Tensor]]) -> Any:
        """Pairs are (on the device, on the host). Copies behind the current stream's work, and returns the end."""
        return self._copy(self._down, [(host, tensor) for tensor, host in pairs], self.mark())

    def upload(self, pairs: Iterable[tuple[torch.Tensor, torch.Tensor]], after: Any) -> Any:
        return self._copy(self._up, pairs, after)

    def _copy(self, stream: Any, pairs: Iterable[tuple[torch.Tensor, torch.Tensor]], after: Any) -> Any:
        with contextlib.ExitStack() as stack:
            if self.is_cuda:
                stack.enter_context(_cuda.device(self.device))
                stack.enter_context(_cuda.stream(stream))
            self.wait(after)
            for target, source in pairs:
                target.copy_(source, non_blocking=self.is_cuda)
            return self.mark()
