# SPDX-License-Identifier: Apache-2.0
"""Safetensors files (github.com/huggingface/safetensors), and nested state as tagged JSON beside their tensors.

Nothing is unpickled, so a file cannot run code. Bad input raises StateError.
"""

from __future__ import annotations

import json
import math
from collections import Counter, OrderedDict
from collections.abc import Callable
from typing import Any

import torch

from . import records
from .dtensor import gathered, is_sharded
from .errors import StateError

Tensors = dict[str, torch.Tensor]
_NAMES = {
    "float64": "F64", "float32": "F32", "float16": "F16", "bfloat16": "BF16", "complex64": "C64", "bool": "BOOL",
    "int64": "I64", "int32": "I32", "int16": "I16", "int8": "I8",
    "uint64": "U64", "uint32": "U32", "uint16": "U16", "uint8": "U8",
    "float8_e4m3fn": "F8_E4M3", "float8_e5m2": "F8_E5M2", "float8_e8m0fnu": "F8_E8M0",
    "float8_e4m3fnuz": "F8_E4M3FNUZ", "float8_e5m2fnuz": "F8_E5M2FNUZ",
}  # fmt: skip
DTYPES = {getattr(torch, name): code for name, code in _NAMES.items() if hasattr(torch, name)}
_BY_CODE = {code: dtype for dtype, code in DTYPES.items()}
# Subclasses come before their bases.
_MAPPINGS: dict[str, Any] = {"counter": Counter, "ordered": OrderedDict, "dict": dict}
_SEQUENCES: dict[str, Any] = {"size": torch.Size, "tuple": tuple, "list": list, "set": set, "frozenset": frozenset}


def lay_out(tensors: Tensors, metadata: dict[str, str] | None) -> tuple[bytes, dict[str, int], int]:
    """Returns a file's header, the offsets of its tensors in their order, and its size."""
    header: dict[str, Any] = {"__metadata__": {"format": "pt", **(metadata or {})}}
    end = 0
    # The format allows no padding, so the widest types go first and all are aligned.
    for name, tensor in sorted(tensors.items(), key=lambda item: -item[1].element_size()):
        if tensor.dtype not in DTYPES:
            raise StateError(f"{name} is {tensor.dtype}, which a safetensors file cannot hold")
        start, end = end, end + tensor.numel() * tensor.element_size()
        header[name] = {"dtype": DTYPES[tensor.dtype], "shape": list(tensor.shape), "data_offsets": [start, end]}
    text = json.dumps(header, separators=(",", ":")).encode()
    text += b" " * (-len(text) % 8)
    base = 8 + len(text)
    offsets = {name: base + entry["data_offsets"][0] for name, entry in list(header.items())[1:]}
    return len(text).to_bytes(8, "little") + text, offsets, base + end


def dump(tensors: Tensors, metadata: dict[str, str] | None = None) -> bytearray:
    header, offsets, size = lay_out(tensors, metadata)
    file = bytearray(size)
    file[: len(header)] = header
    for name, tensor in tensors.items():
        if tensor.numel():
            target = torch.frombuffer(file, dtype=tensor.dtype, count=tensor.numel(), offset=offsets[name])
            target.view(tensor.shape).copy_(gathered(tensor))
    return file


def parse(first: Callable[[int], bytes | bytearray], size: int) -> tuple[Tensors, dict[str, int], dict[str, str]]:
    """`first` reads so many bytes from the start. Returns meta tensors, their offsets, and the metadata."""
    base = 8 + int.from_bytes(first(8), "little")
    if base > size:
        raise StateError("the safetensors file is cut off in its header")
    shapes, offsets = {}, {}
    try:
        header = json.loads(first(base)[8:])
        metadata = header.pop("__metadata__", {})
        for name, entry in header.items():
            dtype, shape, (start, end) = _BY_CODE[entry["dtype"]], entry["shape"], entry["data_offsets"]
            if not 0 <= start <= end <= size - base or end - start != math.prod(shape) * dtype.itemsize:
                raise ValueError(f"the bytes of {name} do not fit its shape or the file")
            shapes[name], offsets[name] = torch.empty(shape, dtype=dtype, device="meta"), base + start
    except (AttributeError, KeyError, RuntimeError, TypeError, ValueError) as error:
        raise StateError(f"the safetensors file is corrupt: {error!r}") from None
    return shapes, offsets, metadata


def load(file: bytearray) -> tuple[Tensors, dict[str, str]]:
    """Returns tensors that own their memory, and the metadata."""
    shapes, offsets, metadata = parse(lambda count: file[:count], len(file))
    tensors = {name: torch.empty(like.shape, dtype=like.dtype, device="cpu") for name, like in shapes.items()}
    for name, tensor in tensors.items():
        if tensor.numel():
            data = torch.frombuffer(file, dtype=torch.uint8, count=tensor.nbytes, offset=offsets[name])
            tensor.view(-1).view(torch.uint8).copy_(data)
    return tensors, metadata


def dumps(value: Any, path: str = "the value") -> bytearray:
    """One file for anything that pack() takes."""
    tensors: Tensors = {}
    return dump(tensors, {"value": json.dumps(pack(value, path, tensors))})


def loads(file: bytearray, device: torch.device | str = "cpu") -> Any:
    """Undoes dumps(). Tensors that were not on the CPU come to `device`."""
    tensors, metadata = load(file)
    return unpack(json.loads(metadata["value"]), lambda name, moves: tensors[name].to(device if moves else "cpu"))


def pack(value: Any, path: str, tensors: Tensors) -> Any:
    """Returns `value` as JSON, in which every list is [tag, ...]. Its tensors go to `tensors`, uncopied."""
    if type(value).__module__ == "numpy" and getattr(value, "ndim", None) == 0:
        value = value.item()
    if value is None or type(value) in (bool, int, str):
        return value
    if isinstance(value, float):
        return value if math.isfinite(value) else ["float", repr(value)]
    if isinstance(value, bytes):
        return ["bytes", value.hex()]
    if isinstance(value, torch.dtype):
        return ["dtype", str(value).removeprefix("torch.")]
    if isinstance(value, torch.Tensor) and (is_sharded(value) or not hasattr(value, "__tensor_flatten__")):
        return _pack_tensor(value.detach(), path, tensors)
    for tag, kind in _MAPPINGS.items():
        if isinstance(value, kind):
            return [tag, [[pack(k, path, tensors), pack(v, f"{path}[{k!r}]", tensors)] for k, v in value.items()]]
    for tag, kind in _SEQUENCES.items():
        if type(value) is kind:
            return [tag, [pack(item, f"{path}[{i}]", tensors) for i, item in enumerate(value)]]
    if parts := records.take_apart(value):
        return ["record", pack(parts, path, tensors)]
    if isinstance(value, torch.Tensor):
        return _pack_tensor(value.detach(), path, tensors)
    raise StateError(
        f"{path} is a {type(value).__name__}, which cannot be stored without pickle: "
        "state_dict() must return tensors, numbers, strings and plain containers of them"
    )


def is_storable(value: Any) -> bool:
    """Returns whether pack() takes it."""
    try:
        pack(value, "", {})
    except StateError:
        return False
    return True


def _pack_tensor(tensor: torch.Tensor, path: str, tensors: Tensors) -> Any:
    if tensor.is_sparse:
        tensor = tensor.coalesce()
        return ["sparse", pack([tensor.indices(), tensor.values(), tensor.shape], path, tensors)]
    if tensor.is_complex():
        return ["complex", pack(torch.view_as_real(tensor.resolve_conj()), path, tensors)]
    if tensor.dtype not in DTYPES or tensor.layout != torch.strided or tensor.is_meta:
        raise StateError(f"{path} cannot be stored: it is a {tensor.dtype}, {tensor.layout} tensor on {tensor.device}")
    name = path if path not in tensors else f"{path}#{len(tensors)}"
    tensors[name] = tensor
    return ["tensor" if tensor.is_cpu else "device_tensor", name]


def unpack(value: Any, read: Callable[[str, bool], torch.Tensor]) -> Any:
    """Undoes pack(). `read` gets a tensor's name, and whether it was on a device; it may return a meta tensor."""
    if not isinstance(value, list):
        return value
    tag, body = value
    if tag in _MAPPINGS:
        return _MAPPINGS[tag]({unpack(k, read): unpack(v, read) for k, v in body})
    if tag in _SEQUENCES:
        return _SEQUENCES[tag]([unpack(item, read) for item in body])
    if tag in ("tensor", "device_tensor"):
        return read(body, tag == "device_tensor")
    if tag == "sparse":
        indices, values, shape = unpack(body, read)
        if indices.is_meta or values.is_meta:
            return torch.empty(shape, device="meta")
        return torch.sparse_coo_tensor(indices, values, shape, check_invariants=True)
    if tag == "complex":
        return torch.view_as_complex(unpack(body, read))
    if tag == "record":
        return records.put_together(*unpack(body, read))
    if tag == "float":
        return float(body)
    if tag == "bytes":
        return bytes.fromhex(body)
    if tag == "dtype" and isinstance(vars(torch).get(body), torch.dtype):
        return getattr(torch, body)
    raise StateError(f"the saved state has an unknown value, tagged {tag!r}")
