# SPDX-License-Identifier: Apache-2.0
"""Orders work between CUDA streams. On a CPU, nothing here has an effect."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any

import torch
from torch import Tensor


def upload(values: Tensor, device: torch.device) -> Tensor:
    """Returns the values on the device, without a wait of the host."""
    if values.device.type == device.type:
        return values
    return values.pin_memory().to(device, non_blocking=True)


def borrowed(tensor: Tensor) -> Tensor:
    """Returns a tensor of another stream, whose memory is then not reused before the current stream is done with it."""
    if tensor.is_cuda:
        tensor.record_stream(torch.cuda.current_stream(tensor.device))
    return tensor


class Mark:
    """The work that the current stream has queued so far."""

    def __init__(self, device: torch.device) -> None:
        self._device = device
        self._event = torch.cuda.current_stream(device).record_event() if device.type == "cuda" else None

    def wait(self) -> None:
        """Makes the current stream wait for that work."""
        if self._event is not None:
            torch.cuda.current_stream(self._device).wait_event(self._event)


class SideStream:
    """A stream whose kernels run before those of the program. Any thread may use it."""

    def __init__(self, device: torch.device) -> None:
        cuda: Any = torch.cuda
        self._device = device
        self._stream = cuda.Stream(device, priority=-1) if device.type == "cuda" else None

    @contextlib.contextmanager
    def current(self) -> Iterator[None]:
        if self._stream is None:
            yield
            return
        torch.cuda.set_device(self._device)  # A new thread would otherwise make a context on GPU 0.
        with torch.cuda.stream(self._stream):
            yield

    @contextlib.contextmanager
    def in_order(self) -> Iterator[None]:
        """Runs work on this stream as if it were on the caller's."""
        begin = Mark(self._device)
        with self.current():
            begin.wait()
            yield
            end = Mark(self._device)
        end.wait()
