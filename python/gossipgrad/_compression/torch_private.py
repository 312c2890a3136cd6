# SPDX-License-Identifier: Apache-2.0
"""The private calls of torch that compression makes, apart from those on a model's own objects.

A call that is not essential has its fallback here. `missing()` tries the others once; without them, the program runs
as under torchrun.
"""

from __future__ import annotations

import contextlib
import datetime
import functools
import operator
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, cast

import torch
import torch.distributed as dist
from torch._compile import _disable_dynamo

from .._base.wrapping import Original, wrap

if TYPE_CHECKING:
    from torch._C._distributed_c10d import Store

_torch: Any = torch
_ERRORS = AttributeError, RuntimeError, TypeError, ValueError
_ESSENTIAL = (
    "_C._current_graph_task_id",
    "_C._current_autograd_node",
    "_C._distributed_c10d._register_comm_hook",
    "_foreach_addcmul_",
    "_foreach_norm",
    "autograd.Variable._execution_engine.queue_callback",
    "distributed.distributed_c10d._get_default_store",
    "distributed.distributed_c10d._new_process_group_helper",
    "distributed.distributed_c10d._world.pg_coalesce_state",
    "distributed.distributed_c10d._world.pg_group_ranks",
    "distributed.distributed_c10d._world.pg_map",
)


@functools.cache
def missing() -> str:
    """Returns why this torch cannot compress, or an empty text."""
    for name in _ESSENTIAL:
        try:
            operator.attrgetter(name)(torch)
        except AttributeError:
            return f"torch {torch.__version__} lacks torch.{name}"
    return ""


def eager(function: Callable[..., Any]) -> Callable[..., Any]:
    """Does what torch.compiler.disable does, but the compiler is imported only at the first call."""
    return _disable_dynamo(lambda *args: function(*args))  # It needs an object that takes attributes.


def backward_task() -> int:
    """Returns the number of the backward pass that this thread runs, or -1."""
    return int(_torch._C._current_graph_task_id())


def is_in_backward() -> bool:
    return backward_task() >= 0


def running_node() -> Any:
    """Returns the node of autograd that this thread runs, or None."""
    return _torch._C._current_autograd_node()


def after_backward(callback: Callable[[], None]) -> None:
    """Runs the callback at the end of this backward pass, after those that are queued so far."""
    _torch.autograd.Variable._execution_engine.queue_callback(callback)


def set_comm_hook(ddp: Any, hook: Callable[[None, Any], Any]) -> None:
    """Does what register_comm_hook() does, without the entry that a pickled DDP would keep."""
    _torch._C._distributed_c10d._register_comm_hook(ddp.reducer, None, hook)


def on_out_of_memory(callback: Callable[..., None]) -> None:
    """Does nothing under an allocator without observers, such as cudaMallocAsync."""
    with contextlib.suppress(*_ERRORS):
        _torch._C._cuda_attach_out_of_memory_observer(callback)


def before_peak_reset(callback: Callable[[], None]) -> None:
    """Runs the callback whenever the program is about to reset the allocator's peaks."""

    def reset(original: Original, *args: Any) -> Any:
        callback()
        return original(*args)

    for name in "_cuda_resetPeakMemoryStats", "_accelerator_resetPeakStats":
        if hasattr(torch._C, name):
            wrap(torch._C, name, reset)


def default_store() -> Store:
    return dist.distributed_c10d._get_default_store()


def registry() -> Any:
    """Returns torch's record of all process groups."""
    return dist.distributed_c10d._world


def collectives_so_far(group: Any) -> int | None:
    """Returns a number that changes with each collective of the group, or None if its backend has none."""
    with contextlib.suppress(*_ERRORS):
        return int(group._get_sequence_number_for_group())
    return None


def timeout_of(group: dist.ProcessGroup, device: torch.device) -> datetime.timedelta:
    """Returns the timeout that the program has given the group, or else torch's default."""
    with contextlib.suppress(*_ERRORS):
        backend = group._get_backend(device)
        backend = getattr(backend, "wrapped_pg", backend)  # TORCH_DISTRIBUTED_DEBUG=DETAIL wraps it.
        return cast(datetime.timedelta, backend.options._timeout)
    return dist.constants.default_pg_timeout


def new_gloo(name: str, rank: int, size: int, address: str | None, timeout: datetime.timedelta) -> Any:
    """Makes a gloo backend that listens at that address. Raises AttributeError or RuntimeError."""
    gloo = _torch.distributed.ProcessGroupGloo
    store = _torch.distributed.PrefixStore(name, default_store())
    if address is None:
        return gloo(store, rank, size, timeout)
    options = gloo._Options()
    options._devices = [gloo.create_device(hostname=address)]
    options._timeout = timeout
    return gloo(store, rank, size, options)


def new_named_group(
    name: str, members: list[int], backend: str, timeout: datetime.timedelta, device: torch.device | None
) -> Any:
    """Makes a group that only its members know. Each of them must call this.

    Torch's use_local_synchronization would advance the count by which it names groups on these ranks alone, so that
    the program's next new_group() would hang.
    """
    default: Any = dist.group.WORLD
    bound_device = default.bound_device_id
    default.bound_device_id = None  # Torch would otherwise split NCCL's communicator, which takes all ranks.
    try:
        arguments = len(members), members.index(dist.get_rank()), members, dist.Backend(backend), default_store(), name
        create = _torch.distributed.distributed_c10d._new_process_group_helper
        group, _ = create(*arguments, timeout=timeout, device_id=device)
    finally:
        default.bound_device_id = bound_device
    registry().pg_group_ranks[group] = {rank: index for index, rank in enumerate(members)}
    return group
