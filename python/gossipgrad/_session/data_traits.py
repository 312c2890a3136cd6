# SPDX-License-Identifier: Apache-2.0
"""A trait for each field of a few samples, if all workers should have equal values in it.

docs/reference/script-rules.md#workers-that-differ has the rules.
"""

from __future__ import annotations

import ast
import contextlib
import dataclasses
import math
import os
import random
import re
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import islice
from typing import Any, NamedTuple

import torch

from .._base import forked, traits
from .._base.seeds import derive, global_seed

_SAMPLES = 16
_PASSES = 4  # with two, a rare transform would hit the same sample in both for about 1% of the workers
_SECONDS = 5.0
_MAX_VALUES = 4096  # of one field of one sample
# Steps in 1, and the part of a step that half the difference between two machines stays within. Their image decoders
# and GPUs may round differently.
_GRID, _MARGIN = 4, 1e-2
# How launchers, torch.distributed and the frameworks tell a process which one it is.
_RANK = re.compile(
    r"(\w+_)?RANK|SLURM_(PROC|NODE|LOCAL)ID|(get|global|node|local)_rank|(local_)?process_index"
    r"|split_between_processes|device_specific|scatter_object_list"
)
_HARMLESS_CALLS = ("print", "debug", "info", "warning", "device", "set_device", "cuda", "to", "init_process_group")


class _Summary(NamedTuple):
    """Of one field of one sample."""

    exact: str
    projections: tuple[float, ...] = (0.0, 0.0, 0.0)
    norm: float = 0.0


class FirstSamples(NamedTuple):
    """What a process knows of its stream before it reads from it."""

    fields: traits.Traits
    may_differ: bool  # The stream has no length and no shards, so each process may read another.


def of_stream(stream: Any) -> tuple[traits.Traits, bool]:
    """Returns the traits of the first samples, and False if two reads differ in every field that varies. Never raises.

    Each read has a child of its own, since a stream may keep a generator or a position.
    """

    def look() -> traits.Traits:
        with global_seed(0):
            samples = [_summarize_sample(sample, at) for at, sample in enumerate(islice(stream, _SAMPLES))]
        fields = {field: [sample[field] for sample in samples if field in sample] for field in samples[0]}
        varying = {field: rows for field, rows in fields.items() if len({(row.exact, row.norm) for row in rows}) > 1}
        found = {f"the training data ({field})": _combine(rows) for field, rows in varying.items()}
        return {name: value for name, value in found.items() if value and traits.is_valid_name(name)}

    first = forked.run(look, _SECONDS) or {}
    second = (first and forked.run(look, _SECONDS)) or {}
    stable = dict(first.items() & second.items())
    return stable, bool(stable) or not first.keys() & second.keys()


def differ(streams: Iterable[traits.Traits]) -> bool:
    """Returns whether two of them have different values for one field."""
    pairs = {pair for fields in streams for pair in fields.items()}
    return len(dict(pairs)) < len(pairs)


def of_dataset(dataset: Any, knows_rank: Callable[[], bool]) -> traits.Traits:
    """Never raises. `knows_rank`: whether the script has asked its job, which __getitem__ may do too."""

    def look() -> traits.Traits:
        if any(_uses_rank(ast.parse(file.read_bytes())) for file in traits.own_files() if file.is_file()):
            return {}
        with global_seed(0):  # for a dataset that keeps its first draw
            found = _read(dataset)
        return {} if knows_rank() else found

    if dataset is None or isinstance(dataset, torch.utils.data.IterableDataset) or knows_rank():
        return {}
    return forked.run(look, _SECONDS) or {}


def _uses_rank(node: ast.AST) -> bool:
    """By the source, since a script may read its rank before it imports this package."""
    if isinstance(node, ast.Call) and _word(node.func) in _HARMLESS_CALLS:
        return _uses_rank(node.func)
    return bool(_RANK.fullmatch(_word(node))) or any(map(_uses_rank, ast.iter_child_nodes(node)))


def _word(node: ast.AST) -> str:
    """The identifier or string that the node itself holds."""
    return next((value for _, value in ast.iter_fields(node) if isinstance(value, str)), "")


def _read(dataset: Any) -> traits.Traits:
    # One from each part, at uneven distances, since labels may be sorted or periodic.
    length, found = len(dataset), {}
    indices = [(part * length + derive(part) % length) // _SAMPLES for part in range(_SAMPLES)]
    passes = [[_summarize_sample(dataset[index], index) for index in indices] for _ in range(_PASSES)]
    for field in passes[0][0]:
        first, *others = ([sample.get(field) for sample in samples] for samples in passes)
        name = f"the training data ({field})"
        is_stable = all(first) and all(other == first for other in others)
        if is_stable and traits.is_valid_name(name) and (value := _combine(list(filter(None, first)))):
            found[name] = value
    return found


def _summarize_sample(sample: Any, index: int) -> dict[str, _Summary]:
    summaries = {}
    for name, value in islice(_fields(sample, "a sample"), traits.MAX_FIELDS):
        with contextlib.suppress(Exception):  # of a type that is no array
            if summary := _summarize(value, index):
                summaries[name] = summary
    return summaries


def _fields(value: Any, name: str) -> Iterator[tuple[str, Any]]:
    if dataclasses.is_dataclass(value):
        value = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, Mapping):
        for key in value:
            yield from _fields(value[key], f"{key!r} of {name}")
    elif isinstance(value, tuple) or (isinstance(value, list) and set(map(type, value)) not in ({int}, {float}, set())):
        for index, item in enumerate(value):
            yield from _fields(item, f"item {index} of {name}")
    else:
        yield name, value


def _summarize(value: Any, index: int) -> _Summary | None:
    if isinstance(value, (str, bytes)):
        text = value[:_MAX_VALUES]
        return None if "/" in os.fsdecode(text) else _Summary(traits.digest(text))  # it may be a path
    if hasattr(value, "__array_interface__"):  # also an image; torch takes no negative strides
        value = sys.modules["numpy"].array(value, order="C")
    tensor = value.detach() if isinstance(value, torch.Tensor) else torch.as_tensor(value, device="cpu")
    # A forked child cannot use a GPU, and the last of 16 bits is beyond the margin.
    if not tensor.is_cpu or (tensor.is_floating_point() and tensor.element_size() < 4):
        return None
    shape, values = list(tensor.shape), tensor.flatten()[:: tensor.numel() // _MAX_VALUES + 1].tolist()
    is_image = tensor.dtype == torch.uint8 and tensor.dim() > 1  # whose pixels may be rounded floats
    if not (tensor.is_floating_point() or tensor.is_complex() or is_image):
        return _Summary(traits.digest((shape, values)))
    values, weight = list(filter(math.isfinite, values)), random.Random(index).random
    projections = tuple(sum((4 * weight() - 2) * each for each in values) for _ in range(3))
    return _Summary(traits.digest(shape), projections, math.hypot(*values))


def _combine(summaries: list[_Summary]) -> str | None:
    """Rounds four numbers, not each value: some of many would lie where the last bit decides. None if these do."""
    exact, projections, norms = zip(*summaries)
    norm = math.hypot(*norms) or 1.0
    numbers = [_GRID * math.log2(norm), *(_GRID * sum(column) / norm for column in zip(*projections))]
    is_clear = all(abs(number % 1 - 0.5) > _MARGIN for number in numbers)
    return traits.digest((exact, [round(number) for number in numbers])) if is_clear else None
