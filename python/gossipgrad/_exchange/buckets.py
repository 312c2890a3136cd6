# SPDX-License-Identifier: Apache-2.0
"""allreduce beside the backward pass: a bucket of gradients leaves when it is complete, and returns as their mean."""

from collections.abc import Callable
from typing import Any

import torch

from .._base import staging
from .._protocol.messages import Message, Request
from .._replica.replica import Replica
from .bus import Bus

Send = Callable[[Request], Message]  # a request for the exchange of gradients
_SAMPLE_STRIDE = 4099


class Buckets:
    """Attributes:
    sent: the weights whose gradients have begun to travel in this step.
    sample: the sum of some of this worker's own gradients.
    """

    def __init__(self, replica: Replica, shared: torch.Tensor, size: int, send: Send) -> None:
        """`shared` has all gradients, and a bucket `size` of them. It is pinned until close()."""
        self.size = size
        self._replica, self._weights, self._shared, self._send = replica, replica.model.weights, shared, send
        self._bus = Bus(next(iter(self._weights.values())))
        self._bus.pin(shared)
        starts = range(0, len(shared), size)[::-1]
        self._hosts = [shared[start : start + size] for start in starts]
        self._spans = [list(replica.spans(start, start + size)) for start in starts]
        self.begin_step()

    def close(self) -> None:
        self._bus.unpin(self._shared)

    def begin_step(self) -> None:
        self.sent: set[str] = set()
        self.sample = 0.0
        self._complete: set[str] = set()
        self._downloads: list[tuple[list[tuple[torch.Tensor, torch.Tensor]], Any]] = []
        self._latest = ""
        self._ready = self._done = 0
        self._uploaded: Any = None

    def add(self, name: str) -> None:
        """That weight's gradient is complete. Waits neither for the device nor for other workers."""
        self._complete.add(self._latest)  # the script's own hooks may still change this one
        self._latest = name
        for spans in self._spans[len(self._downloads) :]:
            if not all(span[0] in self._complete for span in spans):
                break
            self._download(spans, zeros=False)
        while self._ready < len(self._downloads) and self._downloads[self._ready][1].query():
            self._offer()

    def finish(self, zeros: bool = False) -> None:
        """Every gradient that exists is the mean then. With `zeros`, this worker contributes no more."""
        for spans in self._spans[len(self._downloads) :]:
            self._download(spans, zeros)
        while self._ready < len(self._spans):
            self._downloads[self._ready][1].synchronize()
            self._offer()
        while self._done < len(self._spans):
            self._collect(needed=self._done + 1)
        self._uploaded.synchronize()
        self._downloads = []  # or zero_grad() would free nothing

    def _download(self, spans: list[tuple[str, int, int]], zeros: bool) -> None:
        pairs = []
        for name, first, last in spans:
            weight = self._weights[name]
            host = self._shared.narrow(0, self._replica.offsets[name] + first, last - first)
            if zeros or weight.grad is None:
                host.zero_()
            else:
                pairs.append((staging.flat(staging.lay_out_like(weight, weight.grad))[first:last], host))
            self.sent.add(name)
        self._downloads.append((pairs, self._bus.download(pairs)))

    def _offer(self) -> None:
        self.sample += float(self._hosts[self._ready][::_SAMPLE_STRIDE].sum())
        self._ready += 1
        self._collect(needed=0)

    def _collect(self, needed: int) -> None:
        answer = self._send({"op": "bucket", "ready": self._ready, "needed": needed})
        done = min(answer.get("done", self._ready), self._ready)
        for pairs, downloaded in self._downloads[self._done : done]:
            self._uploaded = self._bus.upload(pairs, after=downloaded)
        self._done = done
