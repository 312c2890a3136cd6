# SPDX-License-Identifier: Apache-2.0
"""What all served models have in common: their parameters, the events of their passes, and their attachment.

Nothing here keeps a model alive, or becomes a part of it that pickle or TorchScript would see.
"""

from __future__ import annotations

import abc
import dataclasses
import enum
import itertools
import sys
from collections.abc import Hashable
from typing import NamedTuple, Protocol

import torch
import torch.distributed as dist
from torch import Tensor, nn
from torch.optim import Optimizer

from ..._coded.cost import codec_seconds
from ..timing import StepTimer
from ..transport.compressor import Compressor
from ..transport.layout import Layout
from ..transport.ledger import Ledger
from ..transport.network import Network
from ..transport.pipeline import MAX_BATCH_BYTES
from ..transport.ranks import Ranks, is_known
from ..variants import Variant

_MESSAGE_COPIES = 10  # Of a batch's rows: those of each hop are joined, sent, received and split.


class Passes(Protocol):
    def reach(self, model: Model) -> None:
        """Is called at least once in each backward pass of the model, before its first reduction."""

    def finalize(self, model: Model) -> None:
        """Is called when the model has averaged its gradients outside a backward pass."""


class Observers(NamedTuple):
    """A model tells these what it does."""

    passes: Passes
    timer: StepTimer
    ledger: Ledger


class Role(enum.Enum):
    NEW = enum.auto()  # It has not averaged gradients yet, and perhaps never will.
    TRAINED = enum.auto()
    LEFT = enum.auto()  # Torch averages its gradients for good.


@dataclasses.dataclass
class Needs:
    """What the program's use of a model demands, on one rank or on all."""

    obstacle: str = ""
    exact: list[int] = dataclasses.field(default_factory=list)  # The indices of the parameters that noise would harm.
    reads_early: bool = False  # A hook reads gradients inside the backward pass.


class Model(abc.ABC):
    """A model whose gradients torch averages. It passes them to a Compressor while that has a width."""

    method = "DDP"  # What runs without compression.
    sends_weights = False
    round_trips = 1  # That a compressed step waits for.
    recodes_sums = True  # A gradient that accumulates over several reductions is coded in each.
    _creations = itertools.count()

    def __init__(self, module: nn.Module, ranks: Ranks, observers: Observers) -> None:
        self.role = Role.NEW
        self.created = next(self._creations)
        self.ranks = ranks
        self.peers = ranks  # Torch exchanges this rank's values with these.
        self.parameters: list[Tensor] = []  # Those that train. It is empty once the program has dropped the model.
        self.value_count = 0  # Of one replica.
        self.dtypes: set[torch.dtype] = set()  # Of its buckets.
        self.syncs_in_backward = any(isinstance(each, nn.SyncBatchNorm) for each in module.modules())
        self.has_coded = False  # In its latest backward pass.
        self._passes = observers.passes
        self._timer = observers.timer
        self._ledger = observers.ledger
        self._max_bucket_values = 0  # Of one replica.
        self._layout: Layout | None = None

    def _add_parameters(self, parameters: list[Tensor]) -> None:
        self.parameters += parameters
        self.value_count += sum(each.numel() for each in parameters)
        self.dtypes |= {each.dtype.to_real() for each in parameters}

    def obstacle(self) -> str:
        """Returns why it cannot be served, or an empty text."""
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

    @abc.abstractmethod
    def needs(self, stepped_ids: set[int]) -> Needs:
        """Takes the parameters that optimizers have stepped, and answers as far as this rank can tell."""

    # Its place among the machines.

    def locate(self, is_forced: bool) -> None:
        """Finds its layout. Every rank must call this, and all may raise Unavailable."""
        self._layout = self._layout or self._find_layout(is_forced)

    @abc.abstractmethod
    def _find_layout(self, is_forced: bool) -> Layout: ...

    @property
    def layout(self) -> Layout:
        assert self._layout
        return self._layout

    # What compression would save and cost.

    @abc.abstractmethod
    def torch_load(self) -> tuple[float, float]:
        """Returns the all-reduces among its peers that equal a step of torch: their bytes, and how many run in turn."""

    def codec_seconds(self) -> float:
        """Returns a first forecast of what the codec adds to a step."""
        machines = self.layout.replicas
        return codec_seconds(self.ranks.device.type, self.value_count, len(machines), len(machines[0]))

    def variants(self, bits: int) -> set[Variant]:
        """Returns the kernels that it needs at this width."""
        return {Variant(self.ranks.device, dtype, bits) for dtype in self.dtypes}

    def scratch_bytes(self, bits: int) -> float:
        """Returns a bound on the buffers that a step at this width needs on the device."""
        machine_ranks = len(self.layout.replicas[0])
        value_bytes = (bits + 1) / 8
        bucket = self._max_bucket_values * value_bytes
        batch = min(MAX_BATCH_BYTES + bucket / machine_ranks, self.value_count * value_bytes / machine_ranks)
        return _MESSAGE_COPIES * batch + 2 * bucket

    def remark(self) -> str:
        """Returns what to add to the line with the measured step time."""
        return ""

    # The switch. Every rank must make these calls between the same two passes.

    @property
    @abc.abstractmethod
    def kind(self) -> Hashable:
        """Models of one kind can share a Compressor, if they share its Network."""

    @abc.abstractmethod
    def new_compressor(self, network: Network) -> Compressor: ...

    @abc.abstractmethod
    def attach(self, compressor: Compressor, needs: Needs) -> None:
        """Takes a Compressor of its kind. It is called again at each review."""

    @property
    @abc.abstractmethod
    def is_attached(self) -> bool: ...

    @abc.abstractmethod
    def detach(self) -> None:
        """Frees what compression holds on the device."""

    def leave(self) -> None:
        self.role = Role.LEFT

    # The events of the program. Most kinds of model need only some of them.

    def before_forward(self) -> None:
        """Runs before each forward pass."""
        return

    @abc.abstractmethod
    def may_begin_in_pass(self) -> bool:
        """Returns whether all ranks are at the start of the same backward pass, and may switch there."""

    def begin_step(self) -> None:
        """Runs in the first backward pass after one that has averaged the gradients."""
        return

    @abc.abstractmethod
    def reductions(self) -> int:
        """Returns a number that changes when torch averages gradients."""

    @property
    def finalizes_later(self) -> bool:
        """Says whether the program itself will end the reduction, after the present backward pass."""
        return False

    def complete_gradients(self) -> None:
        """Waits for the terms that have not reached `.grad` yet."""
        return

    def forget_failed(self) -> None:
        """Runs after a backward pass that has raised."""
        return

    def before_update(self, optimizer: Optimizer) -> None:
        """Runs before the step of any optimizer."""
        return

    def after_update(self, optimizer: Optimizer) -> None:
        """Runs after the step of any optimizer."""
        return

    def release(self) -> None:
        """Runs when the program has dropped the model, which each rank does at another time."""
        self.parameters = []

    def _in_backward(self, *_: object) -> None:
        if self.role is Role.LEFT or self._is_captured():
            self.has_coded = False
        else:
            self._passes.reach(self)

    def _is_captured(self) -> bool:
        """A CUDA graph would repeat the same random signs in each step."""
        return self.ranks.device.type == "cuda" and torch.cuda.is_current_stream_capturing()

    def _codes_with(self, compressor: Compressor) -> bool:
        return self.role is Role.TRAINED and compressor.is_on and not self._is_captured()
