# SPDX-License-Identifier: Apache-2.0
"""Gives the models of one process group their networks and compressors, all at one width."""

from __future__ import annotations

from collections.abc import Hashable, Mapping

from ..._coded.noise import Noise
from ..models.model import Model, Needs, Role
from ..setting import DDP_BITS, refuse_plain_text
from ..transport.compressor import Compressor
from ..transport.groups import communicator_bytes
from ..transport.ledger import Ledger
from ..transport.network import Network
from ..transport.workers import Workers
from .status import say_sites


def _place_of(model: Model) -> Hashable:
    return model.ranks.device, str(model.layout)


class Compressors:
    """Every rank must make the same calls, between the same two passes. Only those that return figures are local."""

    def __init__(self, workers: Workers, ledger: Ledger) -> None:
        self.bits = DDP_BITS
        self.connected: Network | None = None  # The workers serve this one.
        self._workers = workers
        self._ledger = ledger
        self._networks: dict[Hashable, Network] = {}  # They are kept, because torch never frees their groups.
        self._compressors: dict[tuple[Network, Hashable], Compressor] = {}

    def communicator_bytes(self, models: list[Model]) -> int:
        """Returns the GPU memory that further networks for these models would take."""
        new = {_place_of(model): model for model in models if _place_of(model) not in self._networks}
        return sum(communicator_bytes(model.ranks, model.layout.replicas) for model in new.values())

    def feedback_bytes(self) -> float:
        return sum(compressor.feedback.size for compressor in self._compressors.values())

    def take_traffic(self) -> tuple[int, int]:
        """Returns the messages and bytes that this machine has sent through torch since the last call."""
        taken = [network.take_traffic() for network in self._networks.values()]
        return sum(messages for messages, _ in taken), sum(size for _, size in taken)

    def network_of(self, model: Model) -> Network:
        """Raises Unavailable on all ranks, or on none."""
        if _place_of(model) not in self._networks:
            self._networks[_place_of(model)] = network = Network(model.ranks, model.layout)
            self._ledger.add_network(network)
        return self._networks[_place_of(model)]

    def _compressor_of(self, model: Model) -> Compressor:
        key = self.network_of(model), model.kind
        if key not in self._compressors:
            self._compressors[key] = model.new_compressor(key[0])
        return self._compressors[key]

    def turn_on(self, bits: int, models: Mapping[Model, Needs], computing_seconds: float) -> None:
        """Attaches the models. Earlier ones have the first claim on memory. Raises Unavailable."""
        values = dict.fromkeys(map(self._compressor_of, models), 0)
        self.bits = bits
        for compressor in self._compressors.values():
            compressor.bits = bits
        for compressor in values:
            compressor.feedback.take(0)  # The copy of FSDP's weights saves more, and so comes first.
            compressor.network.set_computing_seconds(computing_seconds)
        for model, needs in models.items():
            model.attach(self._compressor_of(model), needs)
            values[self._compressor_of(model)] += model.value_count if model.role is Role.TRAINED else 0
        for compressor, count in values.items():
            compressor.plan_feedback(count)

    def turn_off(self) -> None:
        self.bits = DDP_BITS
        for compressor in self._compressors.values():
            compressor.restart()

    def measure_noise(self, noise: Noise) -> float:
        """Records the noise since the last call, and returns its largest share of a compressor's squares."""
        return max([compressor.measure_noise(noise) for compressor in self._compressors.values()], default=0.0)

    def connect(self, network: Network, models: list[Model], route: str, has_lost_worker: bool) -> None:
        """Lets the workers serve that network. Models with another one travel through torch."""
        if any(self.network_of(model) is not network for model in models):
            refuse_plain_text("the models are on several devices, or sharded in different ways")
        if network is not self.connected:
            say_sites(network.topology)
        if network is not self.connected or has_lost_worker:
            self._workers.connect(network, route, is_retry=network is self.connected)
            self.connected = network
