# SPDX-License-Identifier: Apache-2.0
"""Makes the functions of torch.distributed span the job, for the script and its libraries.

The frameworks build their barriers, gathers and metrics on them, and so need no imitation. A process group of our own
could not change its size. torch itself, and with it DDP and FSDP, keeps seeing the processes of this worker.
"""

from __future__ import annotations

import contextlib
import functools
import inspect
import itertools
import os
import sys
import traceback
from collections.abc import Callable
from types import FrameType, SimpleNamespace
from typing import Any

import torch
from torch import Tensor

from .._base import safetensors
from .._base.errors import StateError
from .world import world

dist: Any = torch.distributed
_FOR_SCRIPTS = ("torch.utils.data.distributed", "torch.distributed.nn.functional")
_LIGHTNING = ("lightning.pytorch", "pytorch_lightning")
_FOR_SIGNALS = ("_broadcast_sigterm_tensor", "_sigterm_notifier_fn")  # Lightning's; a signal ends only one worker
# The functions of the frameworks whose collectives only count or report, with their modules.
_STATISTICS = {
    ("transformers.trainer", "_get_num_items_in_batch"),
    ("transformers.trainer", "_track_num_input_tokens"),
    ("transformers.trainer", "store_flos"),
    ("transformers.trainer_pt_utils", "nested_gather"),
    ("accelerate.accelerator", "gather_for_metrics"),
    ("trl.trainer.dpo_trainer", "_compute_loss"),
    ("trl.trainer.reward_trainer", "compute_loss"),
    *((f"{package}.trainer.connectors.logger_connector.result", "update") for package in _LIGHTNING),
    *((f"{package}.callbacks.timer", "_check_time_remaining") for package in _LIGHTNING),
}
_MAX_DEPTH = 14  # of such a function above its collective
_FOLDS: dict[str, Callable[[Tensor, Tensor], Tensor]] = {
    "SUM": torch.add, "AVG": torch.add, "PRODUCT": torch.mul, "MIN": torch.minimum, "MAX": torch.maximum,
    "BAND": torch.bitwise_and, "BOR": torch.bitwise_or, "BXOR": torch.bitwise_xor,
}  # fmt: skip
_whole_groups: list[Any] = []  # that the script has made of all ranks


def _collect(name: str, value: Any) -> list[Any]:
    frames = (frame for frame, _ in itertools.islice(traceback.walk_stack(sys._getframe()), _MAX_DEPTH))
    is_statistic = any((frame.f_globals.get("__name__"), frame.f_code.co_name) in _STATISTICS for frame in frames)
    if not is_statistic and name != "barrier":
        world.note_scripts_collective()
    return world.collect(name, value, is_statistic=is_statistic)


def _fold(parts: list[Tensor], op: Any) -> Tensor:
    name = next(name for name in _FOLDS if op == getattr(dist.ReduceOp, name))
    result = functools.reduce(_FOLDS[name], [part.to(parts[0].device) for part in parts])
    return result / len(parts) if name == "AVG" else result


def _fill(targets: list[Tensor] | None, parts: list[Tensor]) -> None:
    """A part from a worker with another batch size is cut or repeated, since the caller expects its own size."""
    for target, part in zip(targets or (), itertools.cycle(parts)):
        if world.is_in_step and 0 < part.numel() != target.numel():
            part = part.flatten().repeat(-(-target.numel() // part.numel()))[: target.numel()]
        target.copy_(part.reshape(target.shape))


def _from_source(name: str, value: Any, call: dict[str, Any]) -> Any:
    """Without the source, a process keeps its own value. One that joins repeats the first ones' set-up."""
    source = call["src"] or call.get("group_src") or 0
    received = _collect(name, [value] if world.shard == source else [])[source]
    if name == "broadcast" and world.spans_job and not hasattr(world.session, "script"):
        if world.joins:
            with contextlib.suppress(RuntimeError):  # Such as a model's weights, which it gets later.
                received = world.session.set_up_calls.replay(name, value, world.session.device)
        elif not world.session.worker.is_absent:
            received = [world.session.set_up_calls.settle((received or [value])[0], world.session.device)]
    if not received and world.shard != source:  # else it has just become the source
        world.warn_of_miss(name)
    return (received or [value])[0]


def _broadcast_objects(objects: list[Any], call: dict[str, Any]) -> None:
    offered: list[Any] | None = objects
    try:
        safetensors.pack(objects, "the broadcast value", {})
    except StateError as error:
        offered = None
        if world.size > 1:
            world.session.worker.warn(f"each process keeps its own value: {str(error).partition(':')[0]}")
    received = _from_source("broadcast", offered, call)
    # The source keeps its own objects, unless a resumed job has given it those of its first start.
    if received and (world.shard != (call["src"] or 0) or safetensors.dumps(received) != safetensors.dumps(offered)):
        objects[:] = received


def _assign(targets: list[Any] | None, parts: list[Any]) -> None:
    (targets or [])[:] = parts


def _all_to_all_single(whole: Tensor, own: Tensor, call: dict[str, Any]) -> None:
    parts = torch.split(own, call["input_split_sizes"] or len(own) // world.size)
    whole.copy_(torch.cat([each[world.shard] for each in _collect("all_to_all", parts)]))


def _completed(result: Any) -> SimpleNamespace:
    future = torch.futures.Future[Any]()
    future.set_result([result])
    return SimpleNamespace(wait=lambda *_, **__: True, is_completed=lambda: True, get_future=lambda: future)


# Each gets the first two arguments of torch's function, and all of them by name.
_OPERATIONS: dict[str, Callable[[Any, Any, dict[str, Any]], object]] = {
    "barrier": lambda *_: _collect("barrier", None),
    "all_reduce": lambda own, _, call: own.copy_(_fold(_collect("all_reduce", own), call["op"])),
    "all_gather": lambda targets, own, _: _fill(targets, _collect("all_gather", own)),
    "gather": lambda own, targets, _: _fill(targets, _collect("gather", own)),
    "all_gather_into_tensor": lambda whole, own, _: _fill(
        whole.view(-1).split(own.numel()), _collect("all_gather", own)
    ),
    "broadcast": lambda own, _, call: own.copy_(_from_source("broadcast", own, call)),
    "scatter": lambda own, parts, call: own.copy_(
        _from_source("scatter", parts or [own] * world.size, call)[world.shard]
    ),
    "reduce_scatter": lambda own, parts, call: own.copy_(
        _fold([each[world.shard] for each in _collect("reduce_scatter", parts)], call["op"])
    ),
    "all_to_all": lambda targets, parts, _: _fill(
        targets, [each[world.shard] for each in _collect("all_to_all", parts)]
    ),
    "reduce_scatter_tensor": lambda own, whole, call: _fill(
        [own], [_fold(_collect("reduce_scatter", whole), call["op"]).chunk(world.size)[world.shard]]
    ),
    "all_to_all_single": _all_to_all_single,
    "scatter_object_list": lambda own, parts, call: _assign(
        own, [_from_source("scatter", parts or own[:1] * world.size, call)[world.shard]]
    ),
    "all_gather_object": lambda targets, own, _: _assign(targets, _collect("all_gather_object", own)),
    "gather_object": lambda own, targets, _: _assign(targets, _collect("gather_object", own)),
    "broadcast_object_list": lambda objects, _, call: _broadcast_objects(objects, call),
}
_ALIASES = {"monitored_barrier": "barrier", "reduce": "all_reduce", "all_gather_single": "all_gather_into_tensor"}
_ALIASES["reduce_scatter_single"] = "reduce_scatter_tensor"


def _sees_job(caller: FrameType) -> bool:
    module = caller.f_globals.get("__name__", "")
    if not world.is_shown or (module.startswith(("torch.", "gossipgrad.")) and module not in _FOR_SCRIPTS):
        return False
    # An optimizer that shares out its work needs ranks with equal gradients.
    return not (caller.f_code.co_name in _FOR_SIGNALS or isinstance(caller.f_locals.get("self"), torch.optim.Optimizer))


def _spanning(name: str, real: Callable[..., Any]) -> Callable[..., Any]:
    signature = inspect.signature(real)

    @functools.wraps(real)
    def function(*args: Any, **kwargs: Any) -> Any:
        if not _sees_job(sys._getframe(1)):
            return real(*args, **kwargs)
        bound = signature.bind(*args, **kwargs)
        bound.apply_defaults()
        call = bound.arguments
        if name == "new_group" and (call["ranks"] is None or len(call["ranks"]) == world.size):
            _whole_groups.append(real(**{**call, "ranks": None}))
            return _whole_groups[-1]
        if name == "new_group" or call["group"] not in (None, dist.group.WORLD, *_whole_groups):
            return real(*args, **kwargs)
        if name in ("get_rank", "get_world_size"):
            return world.shard if name == "get_rank" else world.size
        first, second, *_ = call.values()
        with torch.no_grad():
            _OPERATIONS[_ALIASES.get(name, name)](first, second, call)
        return _completed(first) if call.get("async_op") else None

    return function


@functools.cache
def install() -> None:
    names = [
        name for name in (*_OPERATIONS, *_ALIASES, "get_rank", "get_world_size", "new_group") if name in vars(dist)
    ]
    ours = {id(vars(dist)[name]): _spanning(name, vars(dist)[name]) for name in names}
    for name, module in list(sys.modules.items()):  # some have imported the functions by name
        if module is dist or not name.startswith("torch."):
            scope = getattr(module, "__dict__", {})
            for key in [key for key, value in scope.items() if id(value) in ours]:
                scope[key] = ours[id(scope[key])]


def init_group_of_one() -> None:
    """Libraries use no collective unless torch has a process group."""
    if not dist.is_initialized():
        os.environ.setdefault("GLOO_SOCKET_IFNAME", "lo")
        dist.init_process_group("gloo", store=dist.HashStore(), rank=0, world_size=1)
