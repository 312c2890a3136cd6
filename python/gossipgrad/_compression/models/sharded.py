# SPDX-License-Identifier: Apache-2.0
"""What FSDP and HSDP have in common: both are made by fully_shard(), whose root state begins and ends their passes."""

from __future__ import annotations

import weakref
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Literal

import torch
import torch.distributed as dist
from torch import Tensor

from ..._base.wrapping import wrap
from ..torch_private import is_in_backward
from ..transport.network import Collective, Network
from ..transport.ranks import Ranks
from .fsdp import late_terms
from .model import Model, Needs, Observers, Role

if TYPE_CHECKING:
    from .fsdp.torch_types import FSDPParamGroup, FSDPState


def groups_of(state: FSDPState) -> list[FSDPParamGroup]:
    groups = getattr(state, "_fsdp_param_groups", None) or [state._fsdp_param_group]
    return [group for group in groups if group]


def states_by_group(root: FSDPState) -> dict[FSDPParamGroup, FSDPState]:
    return {group: state for state in root._state_ctx.all_states for group in groups_of(state)}


def ranks_along(group: FSDPParamGroup, dimension: Literal["replicate", "shard"]) -> list[int]:
    members = getattr(group.mesh_info, f"{dimension}_process_group", None)
    return dist.get_process_group_ranks(members) if members else [dist.get_rank()]


class ShardedModel(Model):
    """FSDP would wait for each layer's gradients before it continues. This adds the other machines' terms later."""

    def __init__(self, root: FSDPState, observers: Observers) -> None:
        device = root._device if root._device.type != "cpu" else torch.device("cpu")
        assert dist.group.WORLD is not None
        super().__init__(root._modules[0], Ranks(dist.group.WORLD, device), observers)
        self._root = weakref.ref(root)
        self._obstacle = ""
        self._reductions = 0
        self._late = late_terms.LateTerms()
        self._flush: Callable[[], None] = lambda: None
        records = [record for group in states_by_group(root) for record in group.fsdp_params]
        self._frozen: list[Tensor] = [record.sharded_param for record in records]
        self.dtypes |= {dtype for record in records if (dtype := record.reduce_dtype or record.param_dtype)}
        self._find_unfrozen()

    def _watch_passes(self, root: FSDPState) -> None:
        wrap(root, "_register_root_post_backward_final_callback", self._begin_backward)
        for state in root._state_ctx.all_states:
            wrap(state, "_root_post_backward_final_callback", self._end_backward)
        if hasattr(root, "wait_for_gradient_reduction"):
            wrap(root, "finalize_backward", self._finalize)
            wrap(root, "wait_for_gradient_reduction", self._end_reduction)

    def _begin_backward(self, original: Callable[[], None]) -> None:
        self._in_backward()
        original()

    def _end_backward(self, original: Callable[[], None]) -> None:
        """From here on, torch's gradients would be whole."""
        original()
        self.complete_gradients()

    def _finalize(self, original: Callable[..., None], **options: bool) -> None:
        self._late.is_finalizing = True
        try:
            original(**options)
        finally:
            self._late.is_finalizing = False
        self._flush()

    def _end_reduction(self, original: Callable[..., None], *args: Any) -> None:
        if not self.finalizes_later:
            return original(*args)
        with self._timer.waiting():
            original(*args)
            self.complete_gradients()
        if self.role is not Role.LEFT and self._will_reduce() and not self._is_captured():
            self._passes.finalize(self)

    def _before_reduction(self) -> None:
        if is_in_backward():
            self._in_backward()
        self._reductions += 1

    def _will_reduce(self) -> bool:
        root = self._root()
        return root is not None and any(each.reduce_grads and each.all_reduce_grads for each in states_by_group(root))

    @property
    def finalizes_later(self) -> bool:
        root = self._root()
        return bool(root and getattr(root._state_ctx, "manual_backward_finalization_active", False))

    def _find_unfrozen(self) -> None:
        if unfrozen := [each for each in self._frozen if each.requires_grad]:
            self._frozen = [each for each in self._frozen if not each.requires_grad]
            self._add_parameters(unfrozen)

    def before_forward(self) -> None:
        if torch.is_grad_enabled():
            self._find_unfrozen()

    def release(self) -> None:
        super().release()
        self._frozen = []

    def obstacle(self) -> str:
        return self._obstacle or super().obstacle()

    def needs(self, stepped_ids: set[int]) -> Needs:
        return Needs(self.obstacle(), reads_early=late_terms.is_read_early(self.parameters))

    def _allow_late_terms(self, needs: Needs, network: Network, collective: Collective) -> None:
        self._late.is_allowed = not needs.reads_early
        self._flush = lambda: network.pipeline(collective).flush()

    def scratch_bytes(self, bits: int) -> float:
        value_bytes = torch.float32.itemsize / self._machine_shards()
        held = min(late_terms.WINDOW_BYTES, value_bytes * self.value_count)
        return held + 2 * value_bytes * self._max_bucket_values + super().scratch_bytes(bits)

    def _machine_shards(self) -> int:
        """Returns how many ranks of a machine divide the gradients among them."""
        return len(self.layout.replicas[0])

    def reductions(self) -> int:
        return self._reductions

    def complete_gradients(self) -> None:
        if self._late.is_pending:
            self._flush()
            self._late.complete()

    def forget_failed(self) -> None:
        self._late.discard()
