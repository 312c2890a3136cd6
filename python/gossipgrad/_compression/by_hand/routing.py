# SPDX-License-Identifier: Apache-2.0
"""Sends each call to torch or to the codec. A group decides at its first call whether it compresses.

All ranks take the same route, since it depends only on that decision and on the call's shapes, type and operation.
"""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import torch
import torch.distributed as dist
from torch import Tensor

from .. import torch_private, variants
from ..setting import VARIABLE, Unavailable, fixed_bits, mode, refuse_plain_text, say
from ..torch_private import eager
from ..transport.groups import order_launches
from ..transport.layout import find_replicas
from ..transport.ledger import Ledger, Part
from ..transport.ranks import Ranks, is_known
from .link import FAST_GBITS, measure_gbits
from .sums import CodedSums, plain_mode, variants_for
from .work import WorkQueue

_DTYPES = (torch.float32, torch.bfloat16, torch.float16)
_MAX_CALLS_BETWEEN_POLLS = 64  # While the kernels compile.
_ledger = Ledger("through gossipgrad.distributed")


class Call(NamedTuple):
    """The arguments of one collective. `exact` passes them to torch's function."""

    output: Tensor
    gradients: Tensor
    op: Any
    group: dist.ProcessGroup | None
    async_op: bool
    options: dict[str, Any]
    exact: Callable[[], Any]
    scatters: bool


class _Choice(NamedTuple):
    machines: list[list[int]]
    fixed_bits: int | None
    reason: str


def _choose(ranks: Ranks) -> _Choice:
    """Decides to compress, and begins to compile. Every rank must call this, and all may raise Unavailable."""
    if ranks.size == 1:
        raise Unavailable("the group has one rank")
    if not is_known(ranks.group) or ranks.device.type not in FAST_GBITS:
        raise Unavailable("init_process_group() has named neither nccl nor gloo")
    modes, widths = zip(*ranks.gather((mode(), fixed_bits())))
    if "off" in modes:
        raise Unavailable(f"rank {dist.get_global_rank(ranks.group, modes.index('off'))} has {VARIABLE}=off")
    machines = find_replicas(ranks, None, "compress" in modes)
    reason = f"(as {VARIABLE}=compress asks)"
    if "compress" not in modes:
        gbits = measure_gbits(ranks)
        if gbits >= FAST_GBITS[ranks.device.type]:
            raise Unavailable(f"the link is fast, at {gbits:,.1f} Gbit/s")
        reason = f"({VARIABLE}=off keeps them exact). The link carries {gbits:.2g} Gbit/s"
    bits = max(filter(None, widths), default=None)
    # A forced run must repeat bit for bit.
    variants.prepare(variants_for(ranks.device, bits), waits="compress" in modes)
    return _Choice(machines, bits, reason)


class _Router:
    """Serves one process group on one device. Every rank of the group must make it at the same call."""

    def __init__(self, group: dist.ProcessGroup, device: torch.device) -> None:
        self._group = group
        self._has_nccl = device.type == "cuda" and "nccl" in dist.get_backend_config(group)
        self._queue = WorkQueue(device, blocks_host=not self._has_nccl)
        self._sums: CodedSums | None = None
        self._said: set[str] = set()
        self._ranks = Ranks(group, device)
        self._calls = 0
        self._pending: _Choice | None = None  # It waits for its kernels.
        with self._deciding():
            self._pending = _choose(self._ranks)

    @contextlib.contextmanager
    def _deciding(self) -> Iterator[None]:
        try:
            with plain_mode(self._ranks.device):
                yield
        except Unavailable as error:
            self._say(f"staying on torch's collectives: {error}")

    def _begin_if_compiled(self, choice: _Choice) -> None:
        self._calls += 1
        if self._calls & (self._calls - 1) and self._calls % _MAX_CALLS_BETWEEN_POLLS:
            return
        with self._deciding():
            if all(self._ranks.gather(variants.are_ready(variants_for(self._ranks.device, choice.fixed_bits)))):
                self._pending = None
                self._sums = CodedSums(self._ranks, choice.machines, choice.fixed_bits)
                _ledger.add_network(self._sums.network)
                self._say(f"compressing gradients to {self._sums.describe()} {choice.reason}")

    def _say(self, text: str) -> None:
        if text not in self._said:
            self._said.add(text)
            first = dist.get_global_rank(self._group, 0)
            is_whole = self._group.size() == dist.get_world_size()
            say(text if is_whole else f"in rank {first}'s group of {self._group.size()}, {text}", first)

    def _is_coded(self, sums: CodedSums, call: Call) -> bool:
        shards = self._group.size() if call.scatters else 1
        expected = call.output.numel() * shards, call.output.dtype, call.output.device
        if (call.gradients.numel(), call.gradients.dtype, call.gradients.device) != expected:
            return False  # Torch reports the mistake.
        if call.op not in (dist.ReduceOp.SUM, dist.ReduceOp.AVG) or not sums.codes(call.output.shape, shards):
            return False
        if call.gradients.numel() > sums.max_values:
            self._say(f"sending tensors of over {sums.max_values:,.0f} values exactly: a GPU has no room to code them")
            return False
        if call.output.dtype not in _DTYPES:
            self._say(f"sending tensors of {call.output.dtype} exactly")
        return call.output.dtype in _DTYPES

    def run(self, call: Call) -> Any:
        if self._pending:
            self._begin_if_compiled(self._pending)
        size = call.gradients.nbytes * (1 if call.scatters else 2)
        if self._sums and self._is_coded(self._sums, call):
            _ledger.note_replaced(size)
            averages = call.op == dist.ReduceOp.AVG
            # The program may give a tensor other storage while the call is in flight.
            tensors = call.output.data, call.gradients.data
            begin = functools.partial(self._sums.begin, *tensors, call.scatters, averages)
            work = self._queue.submit_overlapping(begin, *tensors)
            if call.async_op:
                return work
            work.wait()
            return None
        if self._sums or self._pending:
            _ledger.note_torch(Part.GRADIENTS, size)
        exact = call.exact()
        # The queue keeps the order of the calls, and supplies the future that gloo's reduce-scatter lacks.
        lacks_future = call.scatters and not self._has_nccl and call.output.device.type in FAST_GBITS
        if call.async_op and (self._sums or lacks_future):
            return self._queue.submit(torch.inference_mode()(exact.wait), call.output)
        return exact


_routers: dict[tuple[dist.ProcessGroup, torch.device], _Router] = {}


def _obstacle(call: Call, group: dist.ProcessGroup) -> str:
    """Returns the kind of call, if only torch can serve it."""
    for tensor in call.output, call.gradients:
        if type(tensor) not in (Tensor, torch.nn.Parameter) or tensor.layout != torch.strided or tensor.is_meta:
            return "calls on anything but plain, dense tensors"
    if group in torch_private.registry().pg_coalesce_state:
        return "coalesced calls"
    if call.output.is_cuda and torch.cuda.is_current_stream_capturing():
        return "calls in a CUDA graph"  # It would repeat the same random signs in each step.
    return next((f"calls with {name}" for name, value in call.options.items() if value is not None), "")


@functools.cache
def _report(obstacle: str, rank: int) -> None:
    say(f"staying on torch's collectives for {obstacle}", rank)


def _route(call: Call) -> Any:
    """Returns what torch's function would."""
    refuse_plain_text("the collectives of gossipgrad.distributed travel through torch")
    group: Any = dist.group.WORLD if call.group is None else call.group
    if reason := torch_private.missing():
        _report(f"all calls: {reason}", 0)
        return call.exact()
    living = torch_private.registry().pg_map
    if not isinstance(group, dist.ProcessGroup) or group not in living:
        return call.exact()
    if obstacle := _obstacle(call, group):
        work = call.exact()
        _report(obstacle, dist.get_global_rank(group, 0))
        return work
    key = group, call.output.device
    if key not in _routers:
        for destroyed in [each for each in _routers if each[0] not in living]:
            del _routers[destroyed]
        _routers[key] = _Router(*key)
    return _routers[key].run(call)


route = eager(_route)
order_launches()
