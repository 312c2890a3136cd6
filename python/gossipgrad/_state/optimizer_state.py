# SPDX-License-Identifier: Apache-2.0
"""What an optimizer's state_dict() does not cover: groups added later, and state that differs between processes."""

from __future__ import annotations

import json
from typing import Any

import torch
from torch.optim import Optimizer

from .._base import safetensors
from .._base.dtensor import is_sharded
from .._base.errors import StateError
from .._base.fingerprint import fingerprint
from .._optim.load_in_place import load_in_place
from .._protocol.group import Group

_States = dict[Any, Any]  # by the number of the parameter


def _is_zero(optimizer: object) -> bool:
    return any(kind.__name__ == "ZeroRedundancyOptimizer" for kind in type(optimizer).__mro__)


def own_state(item: Any) -> Any:
    """The state_dict() of this process, without a collective."""
    if not _is_zero(item):
        return item.state_dict()
    weights = enumerate(weight for group in item.param_groups for weight in group["params"])
    return {
        **Optimizer.state_dict(item),
        "state": {n: item.optim.state[w] for n, w in weights if w in item.optim.state},
    }


def load_own_state(optimizer: Optimizer, state: dict[str, Any], keep_types: bool) -> None:
    if _is_zero(optimizer):
        optimizer.load_state_dict(state)
        optimizer.state.clear()  # an unused second copy
    else:
        load_in_place(optimizer, state, keep_types)


def of_other_processes(optimizer: Optimizer, group: Group) -> list[_States]:
    """All processes call it. Process 0 gets the states of the others, unless they equal its own."""
    if group.size == 1:
        return []
    own, tensors = _select(own_state(optimizer).get("state", {}), sharded=False), safetensors.Tensors()
    text = json.dumps(safetensors.pack(dict(sorted(own.items(), key=lambda item: str(item[0]))), "", tensors))
    digests = group.gather([text, *(fingerprint(tensor) for tensor in tensors.values() if not is_sharded(tensor))])
    if digests.count(digests[0]) == group.size:
        return []
    return [safetensors.loads(file) for file in group.collect(safetensors.dumps(own))[1:]]


def of_this_process(optimizer: Optimizer, first: _States, others: list[_States], group: Group) -> _States:
    """Undoes of_other_processes(). Raises StateError if the state does not fit a group of this size."""
    if len(others) + 1 == group.size:
        own, shards = [first, *others][group.rank], _select(first, sharded=True)
        return {n: {**shards.get(n, {}), **state} if isinstance(state, dict) else state for n, state in own.items()}
    parts = [(number, state) for states in (first, *others) for number, state in states.items() if state]
    if len(dict(parts)) < len(parts):
        raise StateError(
            f"the optimizer {type(optimizer).__name__} was saved with another state in each of {len(others) + 1} "
            f"processes, but this worker has {group.size}: give it as many"
        )
    return dict(parts)


def _select(states: _States, sharded: bool) -> _States:
    return {
        number: {k: v for k, v in state.items() if is_sharded(v) == sharded} if isinstance(state, dict) else state
        for number, state in states.items()
    }


def add_groups(optimizer: Any, groups: list[list[torch.Tensor]]) -> None:
    """The script may still come to its own add_param_group() for them, which then does nothing."""
    add, restored = optimizer.add_param_group, [set(weights) for weights in groups]

    def add_unless_restored(param_group: dict[str, Any]) -> None:
        given = param_group["params"]
        given = param_group["params"] = [given] if isinstance(given, torch.Tensor) else list(given)
        if {each[1] if isinstance(each, tuple) else each for each in given} not in restored:
            add(param_group)

    for weights in groups:
        has_names = "param_names" in optimizer.param_groups[0]  # the loaded state brings them
        add({"params": [("", weight) for weight in weights] if has_names else weights})
        optimizer.add_param_group = add_unless_restored
