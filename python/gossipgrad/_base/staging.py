# SPDX-License-Identifier: Apache-2.0
"""Copies between a model's tensors and host memory, in pieces. CUDA goes through one pinned slot."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import torch

_HOST_PIECE = 1 << 19  # values; the temporaries of a conversion stay in the CPU's cache
_DEVICE_PIECE = 1 << 22  # large enough to hide the wait for each


def device_type(tensor: torch.Tensor) -> str:
    """Tests replace this to run the CUDA path on the CPU."""
    return str(tensor.device.type)


def piece_size(tensor: torch.Tensor) -> int:
    return _HOST_PIECE if device_type(tensor) == "cpu" else _DEVICE_PIECE


def dense_strides(tensor: torch.Tensor) -> tuple[int, ...]:
    return torch.empty_like(torch.empty_strided(tensor.shape, tensor.stride(), device="meta")).stride()


def flat(dense: torch.Tensor) -> torch.Tensor:
    """A view in the order of its memory."""
    return dense.detach().as_strided((dense.numel(),), (1,))


def lay_out_like(weight: torch.Tensor, tensor: torch.Tensor) -> torch.Tensor:
    """Gives a gradient or an optimizer's state the strides of its weight, which it nearly always has."""
    if any(size > 1 and a != b for size, a, b in zip(weight.shape, weight.stride(), tensor.stride())):
        tensor.data = tensor.new_empty_strided(weight.shape, weight.stride()).copy_(tensor.detach())
    return tensor


def record(device: torch.device) -> Any:
    """An event behind the work of a GPU's current stream. A thread that waits for it sleeps."""
    cuda: Any = torch.cuda
    event = cuda.Event(blocking=True)
    event.record(cuda.current_stream(device))
    return event


def pieces(
    tensor: torch.Tensor, host: torch.Tensor, begin: int = 0, end: int | None = None, writes: bool = False
) -> Iterator[tuple[torch.Tensor, torch.Tensor]]:
    """Matching flat parts of a tensor and of its dense twin on the host, from `begin` to `end` in the twin's memory."""
    tensor = dense = tensor.detach()
    if tensor.stride() != host.stride():
        dense = tensor.new_empty_strided(host.shape, host.stride()).copy_(tensor)
    yield from zip(*(torch.split(flat(each)[begin:end], piece_size(tensor)) for each in (dense, host)))
    if writes and dense is not tensor:
        tensor.copy_(dense)


class Staging:
    """Every copy runs on the script's stream, and is complete when its method returns."""

    def __init__(self) -> None:
        self._pinned: torch.Tensor | None = None

    def download(self, tensor: torch.Tensor, host: torch.Tensor) -> None:
        if device_type(tensor) == "cpu":
            host.copy_(tensor.detach())
            return
        for piece, target in pieces(tensor, host):
            target.copy_(self.read(piece))

    def upload(self, tensor: torch.Tensor, host: torch.Tensor, begin: int = 0, end: int | None = None) -> None:
        """Rounds to the tensor's type."""
        if device_type(tensor) == "cpu" and not begin and end in (None, host.numel()):
            tensor.detach().copy_(host)
            return
        for piece, values in pieces(tensor, host, begin, end, writes=True):
            if device_type(piece) == "cuda":
                piece.copy_(self._slot(piece).copy_(values), non_blocking=True)
                torch.cuda.current_stream(piece.device).synchronize()
            else:
                piece.copy_(values)

    def read(self, piece: torch.Tensor) -> torch.Tensor:
        """Returns one of pieces() on the host, valid until the next call."""
        if device_type(piece) != "cuda":
            return piece.cpu()
        slot = self._slot(piece).copy_(piece, non_blocking=True)
        torch.cuda.current_stream(piece.device).synchronize()
        return slot

    def _slot(self, piece: torch.Tensor) -> torch.Tensor:
        if self._pinned is None:
            # Pinning needs a context, which must not be GPU 0's.
            with torch.cuda.device(piece.device), torch.inference_mode(False):
                self._pinned = torch.empty(_DEVICE_PIECE, dtype=torch.float32, device="cpu").pin_memory()
        return self._pinned.view(piece.dtype)[: len(piece)]
