# SPDX-License-Identifier: Apache-2.0
"""The program's optimizers: whether they can do with a replica's gradients, and when all of them have stepped."""

from __future__ import annotations

import itertools
import weakref
from typing import Any

import torch
from torch import Tensor, nn

from .._base.dtensor import local
from .._base.fingerprint import is_plain
from .._optim.adam_correction import ADAMS, SecondMoment
from .._protocol.group import Group
from .._replica.model import Model, Overrides
from .._replica.weight_copies import WeightCopies
from .ranks import Ranks
from .setting import VARIABLE
from .weights import checksum

_MOMENTA = ("exp_avg", "momentum_buffer")
_SAMPLED_TENSORS, _SAMPLED_VALUES = 8, 32  # of each
loaded = weakref.WeakKeyDictionary[Any, None]()  # the standard optimizers that have loaded a state, in that order


def trained(optimizer: Any) -> list[Tensor]:
    return [each for group in optimizer.param_groups for each in group["params"] if each.requires_grad]


def is_standard(optimizer: Any) -> bool:
    return type(optimizer) in (torch.optim.SGD, *ADAMS)


def obstacle(optimizer: Any, exchanged: set[int], is_forced: bool) -> str:
    """Call after a step. `exchanged` has the ids of parameters."""
    name, groups = type(optimizer).__name__, optimizer.param_groups
    if any(id(each) not in exchanged and each.grad is not None for each in trained(optimizer)):
        return f"{name} also trains parameters whose gradients DDP does not average"
    if isinstance(optimizer, torch.optim.LBFGS):
        return "LBFGS needs averaged gradients"
    if is_standard(optimizer):
        if not any(group.get("capturable") or not all(group.get("betas", ())) for group in groups):
            return ""
        name += " with capturable=True or a beta of 0"
    parameters = nn.ParameterList(each for group in groups for each in group["params"])
    copies = WeightCopies(Model(parameters, [optimizer], Group(), Overrides()))
    copies.end_step()
    if copies.masters() or copies.iterate_keys:
        return f"{name} keeps a copy of the weights, so it needs averaged gradients"
    return (
        "" if is_forced else f"{name} may take smaller steps without averaged gradients; {VARIABLE}=compress tries it"
    )


def _equalize(copies: Ranks, states: dict[str, Tensor]) -> None:
    """On all ranks. DDP keeps the weights equal only if the states are."""
    states = {name: state for name, state in states.items() if is_plain(state)}
    is_float = all(state.is_floating_point() for state in states.values())
    checksums, floats = zip(*copies.gather((checksum([states[name] for name in sorted(states)]), is_float)))
    if len(set(checksums)) > 1:
        steps = {name: states.pop(name) for name in list(states) if name.endswith(" step")}
        copies.equalize(steps, averages=False)
        copies.equalize(states, averages=all(floats))


def equalize_loaded(copies: Ranks, parameters: dict[str, Tensor]) -> None:
    """On all ranks. Each machine may have resumed from a checkpoint of its own, with its own replica's state."""
    states = {
        f"{name} {key}": local(value)
        for optimizer in loaded
        for name, parameter in parameters.items()
        for key, value in optimizer.state.get(parameter, {}).items()
        if isinstance(value, Tensor)
    }
    _equalize(copies, states)


class Known:
    """What is known of one optimizer.

    Attributes:
    name: equal on all ranks, once it has had a replica's gradients.
    trained: the ids of its parameters, at its last step.
    after_pass: the number of the backward pass before that step.
    """

    def __init__(self, serial: int) -> None:
        self.serial, self.name, self.after_pass = serial, -1, 0
        self.trained: set[int] = set()
        self.moment: SecondMoment | None = None


class Optimizers:
    """An *update* is a step of each optimizer that is in use."""

    def __init__(self) -> None:
        self.known = weakref.WeakKeyDictionary[Any, Known]()
        self._serials, self._names = itertools.count(), itertools.count()
        self._in_use: set[int] = set()
        self._stepped: set[int] = set()
        self._momentum_scale = 1.0

    def forget_order(self) -> None:
        self._in_use, self._stepped = set(), set()

    def add(self, optimizer: Any) -> Known:
        if optimizer not in self.known:
            self.known[optimizer] = Known(next(self._serials))
        return self.known[optimizer]

    def ends_update(self, known: Known) -> bool:
        """Call after each step."""
        if known.serial in self._stepped:  # the others step less often, or no longer
            self._in_use = self._stepped
        elif known.serial in self._in_use:
            self._stepped.add(known.serial)
            if self._stepped != self._in_use:
                return False
        self._in_use, self._stepped = self._in_use | {known.serial}, set()
        return True

    def correct(self, optimizer: Any, workers: float) -> None:
        """Call before a step with a replica's gradients, and before the optimizer runs its own hooks."""
        known = self.add(optimizer)
        if known.moment is None:
            known.moment, known.name = SecondMoment(optimizer), next(self._names)
            optimizer.register_state_dict_post_hook(self._scale_momenta, prepend=True)
            optimizer.register_load_state_dict_post_hook(lambda _: setattr(self, "_momentum_scale", 1.0))
        known.moment.workers = workers

    def stop_correcting(self) -> None:
        for known in self.known.values():
            if known.moment:
                known.moment.workers = 1

    def _states(self, only_in_use: bool = False) -> dict[str, Tensor]:
        """Of the optimizers that have had a replica's gradients."""
        return {
            f"{known.name} {index} {key}": local(value)
            for optimizer, known in self.known.items()
            for index, each in enumerate(each for group in optimizer.param_groups for each in group["params"])
            for key, value in optimizer.state.get(each, {}).items()
            if known.moment and isinstance(value, Tensor) and (known.serial in self._in_use or not only_in_use)
        }

    def equalize(self, copies: Ranks) -> None:
        self._momentum_scale = 1.0
        _equalize(copies, self._states())

    def compare_momenta(self, copies: Ranks) -> None:
        """On all ranks. Measures on a sample how much smaller their mean is than each of them."""
        momenta = [state for name, state in self._states(only_in_use=True).items() if name.endswith(_MOMENTA)]
        momenta = [*filter(is_plain, momenta)]
        sample = torch.zeros(_SAMPLED_TENSORS, _SAMPLED_VALUES, dtype=torch.float32, device=copies.device)
        for row, state in zip(sample, sorted(momenta, key=Tensor.numel, reverse=True)):
            values = state.flatten()[:: state.numel() // _SAMPLED_VALUES + 1]
            row[: len(values)] = values
        table = copies.rows(sample.flatten()).double()
        self._momentum_scale = (table.mean(0).square() / table.square().mean(0)).nanmean().nan_to_num(1).sqrt().item()

    def _scale_momenta(self, _: object, saved: dict[str, Any]) -> None:
        """All ranks resume with one rank's momentum, whose noise would else make their first steps too large."""
        for index, state in saved.get("state", {}).items() if self._momentum_scale < 1 else ():
            scaled = {key: state[key] * self._momentum_scale for key in _MOMENTA if torch.is_tensor(state.get(key))}
            saved["state"][index] = {**state, **scaled}
