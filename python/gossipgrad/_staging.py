# SPDX-License-Identifier: Apache-2.0
"""Copies between a model's tensors and host memory. CUDA goes through pinned memory on a side stream."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import torch


def device_type(tensor: torch.Tensor) -> str:
    """Tests replace this to run the CUDA path on the CPU."""
    return str(tensor.device.type)


class Staging:
    """Keeps one host tensor for each name. Every copy is complete when its method returns. Call under no_grad."""

    def __init__(self) -> None:
        self._hosts: dict[str, torch.Tensor] = {}
        self._streams: dict[torch.device, Any] = {}

    def download(self, tensors: dict[str, torch.Tensor]) -> dict[str, torch.Tensor]:
        """Returns the values on the host, valid until the next call."""
        hosts = {name: self._host(name, tensor) for name, tensor in tensors.items()}
        self._copy((tensor, hosts[name], tensor) for name, tensor in tensors.items())
        return hosts

    def upload(self, tensors: dict[str, torch.Tensor], values: dict[str, torch.Tensor]) -> None:
        """Sets each tensor to the host value of its name, rounded to its type."""
        hosts = {name: self._host(name, tensor).copy_(values[name]) for name, tensor in tensors.items()}
        self._copy((tensor, tensor, hosts[name]) for name, tensor in tensors.items())

    def _host(self, name: str, tensor: torch.Tensor) -> torch.Tensor:
        if device_type(tensor) == "cpu":
            return tensor
        if name not in self._hosts:
            host = torch.empty_like(tensor, device="cpu")
            self._hosts[name] = host.pin_memory() if device_type(tensor) == "cuda" else host
        return self._hosts[name]

    def _copy(self, copies: Iterable[tuple[torch.Tensor, torch.Tensor, torch.Tensor]]) -> None:
        """Takes (the model's tensor, target, source)."""
        by_gpu: dict[torch.device, list[tuple[torch.Tensor, torch.Tensor]]] = {}
        for tensor, target, source in copies:
            if device_type(tensor) == "cuda":
                by_gpu.setdefault(tensor.device, []).append((target, source))
            elif target is not source:
                target.copy_(source)
        cuda: Any = torch.cuda
        for device, pairs in by_gpu.items():
            if device not in self._streams:
                self._streams[device] = cuda.Stream(device)
            # The script's kernels may still be reading or writing these tensors.
            self._streams[device].wait_stream(cuda.current_stream(device))
            with cuda.stream(self._streams[device]):
                for target, source in pairs:
                    target.copy_(source, non_blocking=True)
        for device in by_gpu:
            self._streams[device].synchronize()
