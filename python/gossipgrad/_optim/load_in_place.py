# SPDX-License-Identifier: Apache-2.0
"""Loads an optimizer's state without the script noticing.

Optimizer.load_state_dict() replaces the groups and all tensors, and casts the state to its parameter's type. But a
script, a wrapper or a captured CUDA graph may hold on to the old objects, and float32 masters must stay float32.
"""

import warnings
from itertools import chain
from typing import Any

import torch

from .._base.fingerprint import is_plain


def load_in_place(optimizer: torch.optim.Optimizer, saved: dict[str, Any], keep_types: bool) -> None:
    """`keep_types`: the state was saved for parameters of the same types."""
    used: set[int] = set()
    groups, states = list(optimizer.param_groups), dict(optimizer.state)
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", "Optimizer.load_state_dict currently casts", FutureWarning)
        optimizer.load_state_dict(saved)
    parameters = chain.from_iterable(group["params"] for group in optimizer.param_groups)
    numbers = chain.from_iterable(group["params"] for group in saved.get("param_groups", ()) if keep_types)
    saved_states = {parameter: saved["state"].get(number, {}) for parameter, number in zip(parameters, numbers)}
    for parameter, state in optimizer.state.items():
        if not isinstance(parameter, torch.Tensor):
            continue
        for key, value in state.items():
            state[key] = _restored(value, saved_states.get(parameter, {}).get(key), parameter)
        optimizer.state[parameter] = _refill(states.get(parameter, {}), state, used)
    optimizer.param_groups[:] = [_refill(old, new, used) for old, new in zip(groups, optimizer.param_groups)]


def _restored(value: Any, saved: Any, parameter: torch.Tensor) -> Any:
    if not _is_dense(value):
        return value
    if _is_dense(saved) and saved.shape == value.shape and saved.dtype != value.dtype == parameter.dtype:
        value = saved.to(value.device)
    # Files are row-major, but fused optimizers assume that state is laid out like its parameter.
    if value.shape == parameter.shape and not parameter.is_contiguous():
        value = torch.empty_like(parameter, dtype=value.dtype).copy_(value)
    return value


def _refill(old: dict[str, Any], new: dict[str, Any], used: set[int]) -> dict[str, Any]:
    values = dict(new)
    for key, value in new.items():
        own: Any = old.get(key)
        fits = _is_dense(own) and _is_dense(value) and (own.shape, own.dtype) == (value.shape, value.dtype)
        if fits and (id(own) not in used or own.equal(value.to(own))):  # groups may begin with one tensor
            used.add(id(own))
            own.detach().copy_(value.detach())
            values[key] = own
    old.clear()
    old.update(values)
    return old


def _is_dense(value: object) -> bool:
    return isinstance(value, torch.Tensor) and is_plain(value)
