# SPDX-License-Identifier: Apache-2.0
"""Daemons on machines of their own: each in a network namespace with a name and an address, all on one switch. Needs root."""
from gg_daemons import Daemons  # also puts the harness on the path
from harness.net import Network, ip, why_not

__all__ = ["Machines", "Network", "ip", "why_not"]


class Machines(Daemons):
    """The coordinator runs on machine `c`, and so does ggctl; worker w0 on `w0` and so on."""

    def __init__(self, network, worker_flags, coordinator_flags=()):
        self.listen = f"{network.address['c']}:0"
        super().__init__(len(worker_flags), *coordinator_flags, worker_flags=worker_flags, network=network)

    def place(self, name):
        return self.network.on(name)
