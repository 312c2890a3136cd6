# SPDX-License-Identifier: Apache-2.0
"""These functions stand in for those of `torch.distributed` on gradients, and compress them over a slow link.

Compression adds noise whose mean is zero, so keep torch's functions for weights, activations and metrics. Every rank
of the group must make the same calls in the same order, with the same shapes. The first call waits for all of them.
The manual is docs/reference/ggrun-rules.md#hand-written-collectives.

Raises:
    LaunchError: GOSSIPGRAD_DDP or GOSSIPGRAD_BITS has an invalid value.
    UsageError: The program has assigned a function to `torch.distributed`, or calls one under a job's adapter.
"""

from __future__ import annotations

import functools
from typing import Any

import torch.distributed as dist
from torch import Tensor

from ._adapter.world import world
from ._base.errors import UsageError
from ._compression import setting
from ._compression.by_hand.routing import Call, route

__all__ = ["all_reduce", "reduce_scatter_single", "reduce_scatter_tensor"]

setting.mode()  # An invalid value ends the program at its start.
setting.fixed_bits()


def all_reduce(
    tensor: Tensor,
    op: Any = dist.ReduceOp.SUM,
    group: dist.ProcessGroup | None = None,
    async_op: bool = False,
    **options: Any,
) -> Any:
    """Replaces a gradient by its sum or mean over the group. All ranks get the same bits.

    Args:
        tensor: A gradient, a stack of gradients, or a flat buffer of them.
        op: `ReduceOp.SUM` and `ReduceOp.AVG` can be compressed. Torch runs any other.
        group: Any process group; by default that of all ranks.
        async_op: Whether to return before the result is there.
        **options: Torch's further options, such as `config`. Torch runs a call that sets one.

    Returns:
        With `async_op`, a `Work` that has `wait()` and `get_future()`. Otherwise None.
    """
    _check_use()
    exact = functools.partial(dist.all_reduce, tensor, op, group, async_op, **options)
    return route(Call(tensor, tensor, op, group, async_op, options, exact, scatters=False))


def reduce_scatter_tensor(
    output: Tensor,
    input: Tensor,
    op: Any = dist.ReduceOp.SUM,
    group: dist.ProcessGroup | None = None,
    async_op: bool = False,
    **options: Any,
) -> Any:
    """Gives each rank its shard of the gradients' sum or mean. `reduce_scatter_single` is the same function.

    Args:
        output: Receives this rank's shard. It may be a view of that shard in `input`.
        input: The gradients, with a shard for each rank along the first dimension.
        op: As for `all_reduce`.
        group: As for `all_reduce`.
        async_op: As for `all_reduce`.
        **options: As for `all_reduce`.

    Returns:
        With `async_op`, a `Work` that has `wait()` and `get_future()`. Otherwise None.
    """
    _check_use()
    exact = functools.partial(dist.reduce_scatter_tensor, output, input, op, group, async_op, **options)
    return route(Call(output, input, op, group, async_op, options, exact, scatters=True))


reduce_scatter_single = reduce_scatter_tensor


def _check_use() -> None:
    for name in __all__:
        if getattr(dist, name, None) in (all_reduce, reduce_scatter_tensor):
            raise UsageError(
                f"torch.distributed.{name} was replaced, which would add noise to all that it carries. "
                f"Call gossipgrad.distributed.{name} only where the program reduces gradients"
            )
    if world.is_shown:
        raise UsageError("gossipgrad.distributed does not span the workers of a job: call torch.distributed here")
