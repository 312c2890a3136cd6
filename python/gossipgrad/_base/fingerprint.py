# SPDX-License-Identifier: Apache-2.0
"""A checksum of a tensor's bits, computed on its device. It finds changes; it is no defence against intent."""

import zlib

import torch

from .dtensor import is_sharded, local

_ROW_BYTES = 4 * 1021  # a prime number of words, so that rows do not line up with those of the tensor


def is_plain(tensor: torch.Tensor) -> bool:
    """Whether it has values in dense memory, unlike lazy, meta, sparse and quantized tensors."""
    if is_sharded(tensor):
        tensor = local(tensor)
    plain_type = type(tensor) in (torch.Tensor, torch.nn.Parameter) or (
        not torch.nn.parameter.is_lazy(tensor) and not hasattr(tensor, "__tensor_flatten__")
    )
    return plain_type and tensor.layout == torch.strided and not (tensor.is_meta or tensor.is_quantized)


def fingerprint(tensor: torch.Tensor) -> int:
    """Of the part that this process holds."""
    flat = local(tensor).resolve_conj().reshape(-1)
    if flat.stride(0) != 1 or flat.storage_offset():
        flat = torch.empty(flat.shape, dtype=flat.dtype, device=flat.device).copy_(flat)
    data = flat.view(torch.uint8)
    whole = len(data) - len(data) % _ROW_BYTES
    sums = []
    if whole:
        rows = data[:whole].view(torch.int32).view(-1, _ROW_BYTES // 4)
        for line in (rows.sum(0, dtype=torch.int32), rows.sum(1, dtype=torch.int32)):
            sums.append(int((line * torch.arange(1, 2 * len(line), 2, device=line.device)).sum()))
    return zlib.crc32(bytes(data[whole:].tolist()), zlib.crc32(repr((list(tensor.shape), sums)).encode()))
