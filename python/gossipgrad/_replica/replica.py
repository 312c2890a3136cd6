# SPDX-License-Identifier: Apache-2.0
"""The model's weights and running statistics in the memory that the script shares with its worker.

A float32 tensor on the CPU lives there. Any other is mirrored: the worker fetches what it needs of it.
"""

import contextlib
import math
import mmap
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import chain

import torch

from .._base import files, staging
from .._base.dtensor import local
from .._base.errors import StateError, UsageError
from .mirror import Followers, Mirror, needs_twin
from .model import Model
from .weight_copies import WeightCopies

_VERIFY_EVERY = 16  # requests, after as many first ones: a walk through the model costs 1 % of a small step
# The limits of worker/train/explosion.h. A tensor's peak is the magnitude of its greatest value.
_MAX_PEAK = 2**30
_MAX_PEAK_GROWTH = 1000


def views(memory: mmap.mmap, tensors: Mapping[str, torch.Tensor], offsets: Sequence[int]) -> dict[str, torch.Tensor]:
    """Returns float32 tensors with the strides of `tensors`, at the given byte offsets."""
    result = {}
    for index, (name, tensor) in enumerate(tensors.items()):
        # A storage of its own, or torch.save() of one tensor would write the whole memory.
        flat = torch.frombuffer(memory, dtype=torch.float32, count=tensor.numel(), offset=offsets[index])
        result[name] = flat.as_strided(tensor.shape, staging.dense_strides(tensor))
    return result


def require_shapes(what: str, saved: Mapping[str, torch.Tensor], own: Mapping[str, torch.Tensor]) -> None:
    for name in {**own, **saved}:
        if name not in saved or name not in own:
            raise StateError(f"{what}: only {'this script' if name in own else 'the saved state'} has {name}")
        if saved[name].shape != own[name].shape:
            raise StateError(f"{what}: {name} is {list(own[name].shape)} here, but {list(saved[name].shape)} was saved")


class Replica:
    def __init__(self, model: Model, mixes_statistics: bool = True) -> None:
        self.model, self.copies, self.staging = model, WeightCopies(model), staging.Staging()
        self.mirror = Mirror(self.staging, self.followers, model.group)
        self._tensors: dict[str, torch.Tensor] = {**model.weights, **(model.statistics if mixes_statistics else {})}
        self._shared: dict[str, torch.Tensor] = {}  # those that live in the memory
        self.offsets: dict[str, int] = {}  # in floats; empty in a script that runs alone
        grouped = model.group.size > 1 or model.is_sharded
        self.mirrored = {name for name, tensor in self._tensors.items() if needs_twin(tensor) or grouped}
        self._places: dict[str, object] = {}
        self._published = 0
        self._greatest_at_start: dict[str, float] = {}  # of this process's part of each weight

    def require_float32_range(self) -> None:
        for name, tensor in self._tensors.items():
            if tensor.dtype not in (torch.float32, torch.bfloat16, torch.float16) or tensor.layout != torch.strided:
                raise UsageError(
                    f"{name} is {tensor.dtype}, {tensor.layout}, but workers exchange dense float32 tensors. "
                    "Train it in float32, bfloat16 or float16"
                )

    def share(self, memory: mmap.mmap, weights: Sequence[int], statistics: Sequence[int]) -> None:
        shared = views(memory, self._tensors, [*weights, *statistics])
        for offset, (name, tensor) in zip([*weights, *statistics], self._tensors.items()):
            self.offsets[name] = offset // torch.float32.itemsize
            if name in self.mirrored:
                self.mirror.add(name, memory, self.offsets[name], tensor, shared[name])
            else:
                tensor.data = self._shared[name] = shared[name].copy_(tensor.detach())
            self._places[name] = self._place(name)
        self.note_start()

    def spans(self, begin: int, end: int) -> Iterator[tuple[str, int, int]]:
        """The weights in that range of the memory, each with the range of its own values."""
        for name, weight in self.model.weights.items():
            first, last = max(0, begin - self.offsets[name]), min(weight.numel(), end - self.offsets[name])
            if first < last:
                yield name, first, last

    def followers(self) -> Followers:
        """The optimizer's state that moves with the mirrored weights. adopt() sees to that of the others."""
        masters, iterates = self.copies.masters(), dict[str, list[torch.Tensor]]()
        for name, tensor in self.copies.iterates():
            if name in self.mirrored:
                iterates.setdefault(name, []).append(tensor)
        return {name: master for name, master in masters.items() if name in self.mirrored}, iterates

    def note_start(self) -> None:
        """Takes the present weights as those that the training begins with."""
        self._greatest_at_start = {name: greatest for name, (_, greatest) in self._bounds().items()}

    def health(self) -> tuple[bool, str]:
        """Returns whether the weights are finite, and the peak and name of one that has exploded, or "".

        Every process of the group must call it, and all get the same result.
        """
        now: dict[str, float] = {}
        start: dict[str, float] = {}
        for bounds, greatest_at_start in self.model.group.gather((self._bounds(), self._greatest_at_start)):
            for name, (least, greatest) in bounds.items():
                if not math.isfinite(least) or not math.isfinite(greatest):
                    return False, ""
                now[name] = max(greatest, now.get(name, -math.inf))
                start[name] = max(greatest_at_start.get(name, 0.0), start.get(name, -math.inf))
        for name, greatest in now.items():
            if abs(greatest) > max(_MAX_PEAK, _MAX_PEAK_GROWTH * abs(start[name])):
                return True, f"{abs(greatest):.2g} in {name}"
        return True, ""

    def _bounds(self) -> dict[str, list[float]]:
        """Returns the least and greatest value of this process's part of each weight, computed where it is."""
        parts = {name: local(weight).detach() for name, weight in self.model.weights.items() if local(weight).numel()}
        if not parts:
            return {}
        device = next(iter(parts.values())).device
        bounds = [bound.to(device, torch.float32) for part in parts.values() for bound in part.aminmax()]
        return dict(zip(parts, torch.stack(bounds).view(-1, 2).tolist()))

    def _place(self, name: str) -> object:
        tensor = self._tensors[name]
        return (tensor.device, tensor.dtype, tensor.shape) if name in self.mirrored else tensor.data_ptr()

    def verify(self) -> None:
        """Fails if the script has changed what it trains. Call before any state counts as a result."""
        self.model.verify()
        for name, place in self._places.items():
            if self._place(name) != place:
                raise UsageError(
                    f"{name} left the memory that it shares with the worker, by .to(), .half() or `.data = ...`. "
                    "Do that before the training loop, or write in place with .copy_()"
                )

    def publish(self) -> None:
        """Call before the worker reads the memory."""
        self._published += 1
        if self._published <= _VERIFY_EVERY or self._published % _VERIFY_EVERY == 0:
            self.verify()
        self.copies.before_mixing(self._shared)

    def adopt(self) -> None:
        """Call after the worker may have written the memory."""
        if not self.offsets:
            return
        self.mirror.flush()
        self.copies.after_mixing(self._shared)
        # Neither autograd nor autocast's cache sees a write by another process.
        for tensor in self._tensors.values():
            torch.autograd.graph.increment_version(tensor)
        torch.clear_autocast_cache()

    @contextlib.contextmanager
    def mixed_in_step(self) -> Iterator[None]:
        """Stands for publish() and adopt() around a mix during a step. A later backward pass must stay valid."""
        with torch.inference_mode(False):
            self.copies.before_mixing(self._shared)
            yield
            self.copies.after_mixing(self._shared)
        torch.clear_autocast_cache()

    def backup(self) -> Callable[[], None]:
        """Returns a function that undoes whatever is done to the tensors from here on."""
        self.publish()
        masters, iterates = self.followers()
        own = {**self._tensors, **self._shared}.values()
        backup = files.Backup([*own, *masters.values(), *chain(*iterates.values())])

        def undo() -> None:
            self.mirror.evict()
            backup.restore()
            self.adopt()

        return undo

    def load(self, file: files.Reader, check: bool) -> None:
        require_shapes("the model", file.shapes, self.stored())
        if not check:
            self.mirror.evict()
            for name, tensor in self.stored().items():
                file.read_into(name, tensor)

    def stored(self) -> dict[str, torch.Tensor]:
        return {**self.model.weights, **self.model.statistics, **self._shared}
