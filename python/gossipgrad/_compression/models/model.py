# SPDX-License-Identifier: Apache-2.0
"""A model under DDP or HSDP: its parameters, the start of its backward pass, and the switch in its all-reduce.

Nothing here keeps a model alive, or becomes a part of it that pickle or TorchScript would see.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import math
import sys
import time
import weakref
from collections.abc import Callable
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor, nn
from torch._compile import _disable_dynamo
from torch.utils._pytree import tree_leaves

from ..._base.dtensor import is_fsdp, is_sharded, reshard
from ..._coded.cost import codec_seconds
from ..._coded.tiles import Matrix, matrix_of
from .. import torch_private
from ..decision.tuner import DDP_BITS
from ..timing import StepTimer
from ..transport.compressor import Bucket, Compressor
from ..transport.layout import find_replicas
from ..transport.network import Collective, Network
from ..transport.pipeline import MAX_BATCH_BYTES
from ..transport.ranks import Ranks, is_known
from ..transport.reducer import Reducer
from ..variants import Variant
from . import resume
from .fsdp import late_terms

_MESSAGE_COPIES = 10  # Of a batch's rows: those of each hop are joined, sent, received and split.
_UNSERVED_OPTIONS = (
    "_use_python_reducer",
    "_delay_all_reduce_params",
    "_require_manual_backward_finalization",
    "skip_all_reduce_unused_params",
)


def eager(function: Callable[..., Any]) -> Any:
    """As torch.compiler.disable, but the compiler is imported only at the first call."""
    return _disable_dynamo(lambda *args: function(*args))  # it needs an object that takes attributes


class Wrapped:
    """A model whose gradients torch averages. It passes them to a Reducer while that has a width."""

    method = "DDP"  # What runs without compression.
    sends_weights = False
    round_trips = 1  # That a compressed step waits for.
    recodes_sums = True  # A gradient that accumulates over several reductions is coded in each.
    _serials = itertools.count()

    def __init__(
        self,
        module: nn.Module,
        parameters: list[Tensor],
        group: Any,
        timer: StepTimer,
        device: torch.device | None = None,
    ) -> None:
        self.parameters = parameters  # Empty once the program has dropped the model.
        self.serial = -1  # Equal on all ranks, once it has trained.
        self.created = time.monotonic_ns()
        self.ranks = Ranks(group, device or parameters[0].device)
        self.copies = self.ranks  # The ranks that hold the same values as this one.
        self.shard_group: list[int] | None = None  # The ranks of this replica, if it is sharded.
        self.value_count = sum(each.numel() for each in parameters)  # Of one replica.
        self.dtypes = {each.dtype.to_real() for each in parameters}  # Of its buckets.
        self.syncs_in_backward = any(isinstance(each, nn.SyncBatchNorm) for each in module.modules())
        self.has_coded = False  # In its latest backward pass.
        self.exact: set[int] = set()  # The indices of the parameters that travel without noise.
        self.bucket_count = 1
        self._timer = timer
        self._max_bucket_values = self.value_count  # Of one replica.
        self._reducer: Reducer | None = None
        self._buckets: dict[int, tuple[object, Bucket[Any]]] = {}  # Each with what it was made for.
        self._on_backward: Callable[[Wrapped], None] | None = None

    def number(self) -> None:
        """Call when all ranks train it."""
        self.serial = next(self._serials) if self.serial < 0 else self.serial

    def obstacle(self) -> str:
        if self.ranks.size < dist.get_world_size():
            return "the model's process group has only some of the ranks"
        if not is_known(self.ranks.group) or self.ranks.device.type not in ("cpu", "cuda"):
            return "init_process_group() has named neither nccl nor gloo"
        if len({parameter.device for parameter in self.parameters}) > 1:
            return "one process has parameters on several devices"
        for dtype in self.dtypes - {torch.float64, torch.float32, torch.bfloat16, torch.float16}:
            return f"the model has parameters of {dtype}"
        device = self.ranks.device
        if device.type == "cuda" and torch.cuda.current_stream(device) != torch.cuda.default_stream(device):
            return "the program trains on a side stream, as it would for a CUDA graph; turn CUDA graphs off"
        if getattr(sys.modules.get("torch._dynamo.config"), "compiled_autograd", False):
            return "the backward pass runs under compiled autograd"
        return ""

    def find_replicas(self, is_forced: bool) -> list[list[int]]:
        """Returns the ranks of each machine. Every rank must call this, and all may raise Unavailable."""
        return find_replicas(self.ranks, self.shard_group, is_forced)

    def new_compressor(self, replicas: list[list[int]]) -> Compressor:
        return Reducer(Network(self.ranks, replicas), replicas, self.shard_group is not None)

    def codec_seconds(self, machines: list[list[int]]) -> float:
        """Returns a first forecast of what the codec adds to a step."""
        return codec_seconds(self.ranks.device.type, self.value_count, len(machines), len(machines[0]))

    def variants(self, bits: int) -> set[Variant]:
        """Returns the kernels that it needs at this width."""
        return {Variant(self.ranks.device, dtype, bits) for dtype in self.dtypes}

    def scratch_bytes(self, bits: int, machines: list[list[int]]) -> float:
        """Returns a bound on the buffers that a step at this width needs on the device."""
        value_bytes = (bits + 1) / 8
        bucket = self._max_bucket_values * value_bytes
        batch = min(MAX_BATCH_BYTES + bucket / len(machines[0]), self.value_count * value_bytes / len(machines[0]))
        return _MESSAGE_COPIES * batch + 2 * bucket

    def complete_gradients(self) -> None:
        """Waits for the terms that have not reached `.grad` yet."""

    def forget_failed(self) -> None:
        """Runs outside a backward pass."""

    def may_begin_in_pass(self) -> bool:
        """Returns whether all ranks are at the start of a backward pass that averages, and may switch there."""
        return False

    def detach(self) -> None:
        """Frees what compression holds on the device. Every rank must call this between the same two passes."""
        self._buckets = {}

    def reductions(self) -> int:
        """Returns a number that changes when torch averages gradients."""
        return torch_private.collectives_so_far(self.copies.group) or 0

    def equalize_loaded(self) -> None:
        resume.equalize_loaded(self.copies, self.parameters)

    def before_update(self, optimizer: Any) -> None:
        """Runs before the step of any optimizer."""

    def after_update(self, optimizer: Any) -> None:
        """Runs after the step of any optimizer."""

    def remark(self) -> str:
        """Returns what to add to the line with the measured step time."""
        return ""

    def watch(self, on_backward: Callable[[Wrapped], None] | None) -> None:
        """It is called at least once in each backward pass, before the first all-reduce."""
        self._on_backward = on_backward

    def _in_backward(self, *_: object) -> None:
        if self._is_captured():
            self.has_coded = False
        elif self._on_backward:
            self._on_backward(self)

    def _after_forward(self, _module: object, _inputs: object, output: object) -> None:
        for leaf in tree_leaves(output) if self._on_backward else ():
            if getattr(leaf, "grad_fn", None):
                leaf.register_hook(self._in_backward)

    def release(self) -> None:
        self.watch(None)
        self.parameters = []
        self._buckets = {}

    @property
    def is_attached(self) -> bool:
        return self._reducer is not None

    def before_forward(self) -> None:
        """Runs before each forward pass with gradients."""

    def begin_step(self) -> None:
        """Runs in the first backward pass after one that has averaged the gradients."""

    def needs_exact(self, stepped_ids: set[int]) -> list[int]:
        """Returns the indices of the parameters that noise would harm, as far as this rank can tell."""
        return []

    def attach(self, reducer: Any, exact: set[int]) -> None:
        """Takes what new_compressor() has made. Every rank must call this between the same two backward passes."""
        if reducer is not self._reducer or exact != self.exact:
            self._buckets = {}
        self._reducer = reducer
        self.exact = exact

    def _is_captured(self) -> bool:
        """A CUDA graph would repeat the same random signs in each step."""
        return self.ranks.device.type == "cuda" and torch.cuda.is_current_stream_capturing()

    def _active_reducer(self) -> Reducer | None:
        if self._on_backward and self._reducer and self._reducer.bits != DDP_BITS and not self._is_captured():
            return self._reducer
        self._buckets = {}
        return None

    def _bucket(self, reducer: Reducer, index: int, parameters: list[Tensor], values: Tensor) -> Bucket[Any]:
        made_for = reducer.bits, [id(each) for each in parameters]
        if index not in self._buckets or self._buckets[index][0] != made_for:
            matrices = self._matrices(parameters)
            if sum(each.rows * each.columns for each in matrices) != len(values):
                raise RuntimeError(
                    f"gossipgrad: a bucket of torch {torch.__version__} has an unknown layout; set GOSSIPGRAD_DDP=off"
                )
            self._buckets[index] = made_for, reducer.new_bucket(parameters, matrices)
        self.has_coded = True
        return self._buckets[index][1]

    def _matrices(self, parameters: list[Tensor]) -> list[Matrix]:
        exact = {id(self.parameters[index]) for index in self.exact}
        return [matrix_of(each, id(each) in exact) for each in parameters]


class DdpModel(Wrapped):
    """Takes DDP's one place for a communication hook when compression begins, and then sets `is_hooked`.

    `own_hook` is a hook that the program has registered after that.
    """

    def __init__(self, ddp: Any, timer: StepTimer) -> None:
        parameters, is_sparse = ddp._build_params_for_reducer()
        super().__init__(ddp.module, parameters, ddp.process_group, timer)
        largest = ddp.bucket_bytes_cap // 2 + max(each.numel() for each in parameters)
        self._max_bucket_values = min(largest, self.value_count)
        self._uncleared: set[int] = set()  # The ids of the parameters that had a gradient when the step began.
        self._ddp: Any = weakref.ref(ddp)
        self._is_sparse, self.is_hooked = any(is_sparse), False
        self.own_hook: Callable[[Any], Any] | None = None
        self._accumulators = [torch.autograd.graph.get_gradient_edge(each).node for each in parameters]
        self._handles: list[Any] = []
        self._will_average = False
        self.bucket_count = math.ceil(sum(min(each.nbytes / max(ddp.bucket_bytes_cap, 1), 1) for each in parameters))

    def obstacle(self) -> str:
        if (ddp := self._ddp()) is None:
            return ""
        for option in _UNSERVED_OPTIONS:
            if getattr(ddp, option, None):
                return f"DDP runs with {option.lstrip('_')}"
        if self.own_hook or ddp._get_ddp_logging_data().get("comm_hook"):
            return "the program has a communication hook of its own"
        if self._is_sparse or any(type(parameter.data) is not Tensor for parameter in self.parameters):
            return "the model has sparse gradients, or parameters that are no plain tensors"
        return super().obstacle()

    def watch(self, on_backward: Callable[[Wrapped], None] | None) -> None:
        super().watch(on_backward)
        if on_backward and not self._handles:
            self._handles = [node.register_prehook(self._in_backward) for node in self._accumulators]
        while self._handles and not on_backward:
            self._handles.pop().remove()

    def release(self) -> None:
        super().release()
        self._accumulators = []

    def before_forward(self) -> None:
        self._will_average = self._ddp().require_backward_grad_sync

    def may_begin_in_pass(self) -> bool:
        ddp = self._ddp()
        return self._will_average and not (self.syncs_in_backward or ddp.static_graph or ddp._join_config.enable)

    def begin_step(self) -> None:
        self._uncleared = {id(each) for each in self.parameters if each.grad is not None}

    def needs_exact(self, stepped_ids: set[int]) -> list[int]:
        """A hook may mask single values, which noise would fill. A gradient that nothing clears would be coded again in
        each step, until its noise overflows.
        """
        is_stepped = not stepped_ids.isdisjoint(map(id, self.parameters))
        growing = self._uncleared - stepped_ids if is_stepped else set()
        return [
            index
            for index, each in enumerate(self.parameters)
            if each._backward_hooks or each._post_accumulate_grad_hooks or id(each) in growing
        ]

    def attach(self, reducer: Any, exact: set[int]) -> None:
        super().attach(reducer, exact)
        if not self.is_hooked and (ddp := self._ddp()) is not None:
            torch_private.set_comm_hook(ddp, self._reduce)
            self.is_hooked = True

    def _reduce(self, _: None, bucket: Any) -> Any:
        if self.own_hook:
            return self.own_hook(bucket)
        gradients, group, ddp = bucket.buffer(), self.ranks.group, self._ddp()
        if reducer := self._active_reducer():
            state = self._bucket(reducer, bucket.index(), bucket.parameters(), gradients)
            wait = reducer.start(state, gradients, len(gradients) / self.value_count)
            if bucket.is_last():  # DDP reads no result before that.
                with self._timer.waiting():
                    wait()
            done: torch.futures.Future[Tensor] = torch.futures.Future()
            done.set_result(gradients)
            return done
        divisor: Any = self.ranks.size
        if ddp._join_config.enable and not ddp._divide_by_initial_world_size:
            divisor = gradients.new_full((1,), torch_private.is_in_backward())  # 0 on a rank that has joined
            dist.all_reduce(divisor, group=group)
        work = dist.all_reduce(gradients.div_(divisor), group=group, async_op=True)
        return work.get_future().then(lambda reduced: reduced.value()[0])


class ShardedModel(Wrapped):
    """A model under fully_shard(), which would wait for each layer's gradients before it continues."""

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self._late = late_terms.LateTerms()
        self._flush: Callable[[], None] = lambda: None

    def _allow_late_terms(self, network: Network, collective: Collective) -> None:
        """Every rank must call this between the same two backward passes."""
        self._late.is_allowed = not any(self.ranks.gather(late_terms.is_read_early(self.parameters)))
        self._flush = lambda: network.pipeline(collective).flush()

    def scratch_bytes(self, bits: int, machines: list[list[int]]) -> float:
        float_bytes = torch.float32.itemsize
        held = min(late_terms.WINDOW_BYTES, float_bytes * self.value_count / len(machines[0]))
        decoded = 2 * float_bytes * self._max_bucket_values / len(machines[0])
        return held + decoded + super().scratch_bytes(bits, machines)

    def complete_gradients(self) -> None:
        self._flush()
        self._late.complete()

    def forget_failed(self) -> None:
        self._late.discard()


class HsdpModel(ShardedModel):
    """Replaces the all-reduce that FSDP2 calls between the replicas, with each layer as a bucket."""

    def __init__(self, root: nn.Module, timer: StepTimer) -> None:
        reshard(root)
        parameters: list[Any] = [each for each in root.parameters() if each.requires_grad]
        super().__init__(root, parameters, dist.group.WORLD, timer)
        self._reducing: list[Any] = []  # FSDP's records of the parameters in the next all-reduce.
        layers: list[Any] = [*filter(is_fsdp, root.modules())]
        self._obstacle = _hsdp_obstacle(layers, parameters)
        if not self._obstacle:
            mesh = parameters[0].device_mesh
            self.copies = Ranks(mesh.get_group(0), self.ranks.device)
            self.shard_group = dist.get_process_group_ranks(mesh.get_group(1))
            root.register_forward_hook(eager(self._after_forward), prepend=True)
            self._max_bucket_values = 0
            for index, layer in enumerate(layers):
                layer.set_custom_all_reduce(functools.partial(self._all_reduce, index))
                for group in layer._get_fsdp_state()._fsdp_param_groups:
                    values = mesh.size(1) * sum(each.padded_sharded_param_size.numel() for each in group.fsdp_params)
                    self._max_bucket_values = max(self._max_bucket_values, values)
                    take = type(group)._take_unsharded_grads_to_reduce
                    group._take_unsharded_grads_to_reduce = functools.partial(self._take_gradients, take, group)
                    self.dtypes |= {each.reduce_dtype or each.param_dtype for each in group.fsdp_params} - {None}

    def obstacle(self) -> str:
        return self._obstacle or super().obstacle()

    def attach(self, reducer: Any, exact: set[int]) -> None:
        super().attach(reducer, exact)
        self._allow_late_terms(reducer.network, Collective.ALL_REDUCE)

    def _take_gradients(self, take: Any, group: Any) -> Any:
        """FSDP's hook gets only a flat buffer, which lacks the parameters that the pass has not used."""
        taken = take(group)
        self._reducing = taken[0]
        return taken

    def _matrices(self, parameters: list[Tensor]) -> list[Matrix]:
        return [matrix_of(torch.empty(each.padded_sharded_param_size, device="meta")) for each in self._reducing]

    def _all_reduce(self, index: int, tensor: Tensor, group: Any, op: Any, async_op: bool = False) -> Any:
        self._in_backward()
        reducer = self._active_reducer() if op in (dist.ReduceOp.AVG, dist.ReduceOp.SUM) else None
        is_exposed = self._on_backward and (reducer.network.blocks_host if reducer else tensor.is_cpu)
        work = None
        with self._timer.waiting() if is_exposed else contextlib.nullcontext():
            if reducer:
                bucket = self._bucket(reducer, index, [each.sharded_param for each in self._reducing], tensor)
                mean = reducer.start_shard(bucket, tensor, len(tensor) * len(reducer.replicas[0]) / self.value_count)
                factor = group.size() if op == dist.ReduceOp.SUM else 1
                self._late.add(self._reducing, tensor.zero_(), mean, factor, bucket.mean.total_bytes)
            else:
                work = dist.all_reduce(tensor, op, group, async_op)
        self._reducing = []
        return work


def _hsdp_obstacle(layers: list[Any], parameters: list[Any]) -> str:
    for each in parameters:
        is_hybrid = is_sharded(each) and [place.is_replicate() for place in each.placements] == [True, False]
        if not is_hybrid or each.device_mesh != parameters[0].device_mesh or each.device_mesh.size(0) == 1:
            return "with replicas, only a mesh of the shape (machines, GPUs of each) can be compressed"
        if each.device_mesh.size() < dist.get_world_size() or each.device.type != each.device_mesh.device_type:
            return "FSDP's mesh has only some of the ranks, or its parameters are offloaded"
    if not hasattr(layers[0], "set_custom_all_reduce"):
        return f"torch {torch.__version__} cannot replace the all-reduce of HSDP, as 2.16 can"
    for groups in (layer._get_fsdp_state()._fsdp_param_groups for layer in layers):
        for group in groups:
            if not hasattr(group, "_take_unsharded_grads_to_reduce"):
                return f"the HSDP of torch {torch.__version__} is not supported"
            if len(groups) > 1 or group._all_reduce_hook or type(group._all_reduce_comm).__name__ != "DefaultAllReduce":
                return "the program has an all-reduce of its own"
    return ""
