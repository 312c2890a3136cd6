# SPDX-License-Identifier: Apache-2.0
"""Copies between a model's tensors and host memory. CUDA goes through pinned memory on the script's stream."""

from __future__ import annotations

from collections.abc import Iterable

import torch


def device_type(tensor: torch.Tensor) -> str:
    """Tests replace this to run the CUDA path on the CPU."""
    return str(tensor.device.type)


class Staging:
    """Keeps one host tensor for each name. Every copy is complete when its method returns. Call under no_grad."""

    def __init__(self) -> None:
        self._hosts: dict[str, torch.Tensor] = {}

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
            if device_type(tensor) == "cuda":
                with torch.cuda.device(tensor.device):  # pinning needs a context, which must not be GPU 0's
                    host = host.pin_memory()
            self._hosts[name] = host
        return self._hosts[name]

    def _copy(self, copies: Iterable[tuple[torch.Tensor, torch.Tensor, torch.Tensor]]) -> None:
        """Takes (the model's tensor, target, source)."""
        gpus = set()
        for tensor, target, source in copies:
            if device_type(tensor) == "cuda":
                gpus.add(tensor.device)
                target.copy_(source, non_blocking=True)
            elif target is not source:
                target.copy_(source)
        for gpu in gpus:
            torch.cuda.current_stream(gpu).synchronize()
