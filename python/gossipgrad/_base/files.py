# SPDX-License-Identifier: Apache-2.0
"""Safetensors files of any size, through a buffer of a few megabytes. Descriptors are borrowed."""

from __future__ import annotations

import contextlib
import os
import tempfile
import weakref
from collections.abc import Iterable, Iterator

import torch

from . import safetensors
from .dtensor import first_value, gathered, local
from .errors import StateError

PIECE_BYTES = 1 << 22
_MAX_BACKUP_IN_MEMORY = 1 << 26  # bytes


def pieces(tensor: torch.Tensor, values: int) -> Iterator[torch.Tensor]:
    """Views of at most so many values, in row-major order, whatever the strides."""
    tensor = tensor.detach()
    if tensor.numel() <= values:
        yield from [tensor] if tensor.numel() else []
    elif rows := values // tensor[0].numel():
        yield from torch.split(tensor, rows)
    else:
        for row in tensor:
            yield from pieces(row, values)


def _staged(tensor: torch.Tensor, dtype: torch.dtype) -> Iterator[tuple[torch.Tensor, torch.Tensor, memoryview]]:
    """Each piece with room for it on the host, as a tensor and as bytes."""
    buffer = memoryview(bytearray(min(PIECE_BYTES, tensor.numel() * dtype.itemsize)))
    for piece in pieces(tensor, PIECE_BYTES // dtype.itemsize):
        data = buffer[: piece.numel() * dtype.itemsize]
        yield piece, torch.frombuffer(data, dtype=dtype).view(piece.shape), data


def content(tensors: dict[str, torch.Tensor], metadata: dict[str, str] | None = None) -> Iterator[memoryview]:
    """Each part is valid until the next."""
    header, offsets, _ = safetensors.lay_out(tensors, metadata)
    yield memoryview(header)
    for name in offsets:
        for piece, host, data in _staged(gathered(tensors[name]), tensors[name].dtype):
            host.copy_(piece)
            yield data


def write(descriptor: int, parts: Iterable[memoryview]) -> None:
    """At the descriptor's position. Raises OSError."""
    with open(descriptor, "wb", closefd=False) as file:
        file.writelines(parts)


def temporary() -> int:
    """The descriptor of a new file without a name."""
    with contextlib.suppress(OSError), tempfile.TemporaryFile() as file:
        return os.dup(file.fileno())
    return os.memfd_create("gossipgrad")


class Reader:
    """Attributes:
    shapes: the file's tensors, on the meta device.
    """

    def __init__(self, descriptor: int, start: int = 0) -> None:
        self._descriptor, self._start = descriptor, start
        size = os.fstat(descriptor).st_size - start
        self.shapes, self._offsets, self.metadata = safetensors.parse(lambda n: os.pread(descriptor, n, start), size)

    def following(self) -> Reader:
        """The file that begins where this one's tensors end."""
        size = max(offset + self.shapes[name].nbytes for name, offset in self._offsets.items())
        return Reader(self._descriptor, self._start + size)

    def read(self, name: str, device: torch.device | str = "cpu") -> torch.Tensor:
        return self.read_into(name, torch.empty(self.shapes[name].shape, dtype=self.shapes[name].dtype, device=device))

    def read_into(self, name: str, tensor: torch.Tensor) -> torch.Tensor:
        """`tensor` has the stored shape, and any type and device."""
        at = self._start + self._offsets[name] + first_value(tensor) * self.shapes[name].itemsize
        for piece, host, data in _staged(local(tensor), self.shapes[name].dtype):
            if os.preadv(self._descriptor, [data], at) != len(data):
                raise StateError(f"the safetensors file is cut off in {name}")
            piece.copy_(host)
            at += len(data)
        return tensor


class Backup:
    """The present values of some tensors. Large ones wait in a temporary file, if there is room."""

    def __init__(self, tensors: Iterable[torch.Tensor]) -> None:
        self._tensors = {str(index): local(tensor) for index, tensor in enumerate(tensors)}
        self._file: Reader | None = None
        if sum(tensor.nbytes for tensor in self._tensors.values()) > _MAX_BACKUP_IN_MEMORY:
            descriptor = temporary()
            close = weakref.finalize(self, os.close, descriptor)
            close.atexit = False  # a script may finish in an exit handler
            try:
                write(descriptor, content(self._tensors))
                self._file = Reader(descriptor)
            except OSError:
                close()
        self._copies = {} if self._file else {name: t.to("cpu", copy=True) for name, t in self._tensors.items()}

    def restore(self) -> None:
        for name, tensor in self._tensors.items():
            if self._file:
                self._file.read_into(name, tensor)
            else:
                tensor.copy_(self._copies[name])
