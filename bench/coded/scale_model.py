# SPDX-License-Identifier: Apache-2.0
"""A model with the buckets of a billion parameters, whose layers sleep as if a GPU computed."""

import dataclasses
import time
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor, nn

WIDTH = 256
LAYERS = 64


class PaddedLayer(nn.Linear):
    def __init__(self) -> None:
        super().__init__(WIDTH, WIDTH, bias=False)
        self.seconds = 0.0

    def forward(self, x: Tensor) -> Tensor:
        time.sleep(self.seconds / 3)
        output: Any = super().forward(x)
        output.register_hook(lambda _: time.sleep(self.seconds * 2 / 3))
        return x.add(output, alpha=0.1)


def set_padding(model: nn.Module, step_seconds: float) -> None:
    layers = [each for each in model.modules() if isinstance(each, PaddedLayer)]
    for layer in layers:
        layer.seconds = step_seconds / len(layers)


def padded_model(layers: int, seconds: float) -> nn.Sequential:
    torch.manual_seed(0)
    blocks = [nn.Sequential(*(PaddedLayer() for _ in range(4))) for _ in range(layers // 4)]
    model = nn.Sequential(*blocks)
    set_padding(model, seconds)
    return model


@dataclasses.dataclass
class Training:
    model: nn.Module

    def __post_init__(self) -> None:
        self._optimizer = torch.optim.AdamW(self.model.parameters(), 1e-4, fused=True)
        self._data = torch.Generator().manual_seed(dist.get_rank())

    def step(self) -> float:
        """Returns its seconds."""
        begin = time.monotonic()
        self._optimizer.zero_grad()
        self.model(torch.randn(4, WIDTH, generator=self._data)).square().mean().backward()
        nn.utils.clip_grad_norm_(self.model.parameters(), 1)
        self._optimizer.step()
        return time.monotonic() - begin


def under_ddp(model: nn.Module, bucket_layers: int = 1, **options: Any) -> nn.parallel.DistributedDataParallel:
    megabytes: Any = bucket_layers * 4 * WIDTH**2 / 2**20
    return nn.parallel.DistributedDataParallel(model, bucket_cap_mb=megabytes, **options)
