# SPDX-License-Identifier: Apache-2.0
"""Runs a function on each machine of an emulated network. It needs root."""

import dataclasses
import gc
import importlib
import multiprocessing
import os
import sys
from collections.abc import Callable
from multiprocessing.connection import wait
from pathlib import Path
from typing import Any

import torch
import torch._dynamo  # The ranks fork from this process, and so load it only once.
import torch.distributed as dist
from recipe import ROOT

sys.path.append(str(ROOT / "tests/support"))
net = importlib.import_module("harness.net")

BIN = Path(os.environ.get("GOSSIPGRAD_BIN", ROOT / "build/release/bin"))
_MAX_SECONDS = 3600
_BURST_BYTES = 4000


@dataclasses.dataclass(frozen=True)
class Wan:
    """The machines of each site, and the link that they share."""

    sites: tuple[int, ...]
    mbit: float
    round_trip_ms: float
    loss_percent: float = 0
    congestion_control: str = "cubic"

    def shape(self, network: Any, mbit: float) -> None:
        network.shape_all(mbit, _BURST_BYTES, queue_ms=max(100, round(2 * self.round_trip_ms)))

    def open(self) -> Any:
        net.check()
        hosts = 1 + sum(self.sites)
        options = {"loss_percent": self.loss_percent, "sites": self.sites}
        network = net.ShapedNetwork(hosts, self.round_trip_ms, BIN / "gg-bench-delay", **options)
        self.shape(network, self.mbit)
        network.set_congestion_control(self.congestion_control)
        return network


def _run_rank(network: Any, rank: int, function: Callable[[Any], Any], variables: dict[str, str], result: Any) -> None:
    os.environ.update(variables, GLOO_SOCKET_IFNAME="eth0", LOCAL_RANK="0", GROUP_RANK=str(rank), RANK=str(rank))
    os.environ.update(WORLD_SIZE=str(network.hosts - 1), MASTER_ADDR=network.address[1], MASTER_PORT="29500")
    with network.within(1 + rank):
        if "GOSSIPGRAD_DDP" in variables:
            importlib.import_module("gossipgrad.ddp")
        dist.init_process_group("gloo")
        found = function(network)
        dist.barrier()
        if rank == 0:
            result.put(found)


def run(wan: Wan, function: Callable[[Any], Any], **variables: str) -> Any:
    """Returns rank 0's result. The function gets the network, and runs as under ggrun if GOSSIPGRAD_DDP is given."""
    torch.set_num_threads(1)
    gc.freeze()  # A collection in a forked rank would copy all of torch's pages.
    fork = multiprocessing.get_context("fork")
    result = fork.SimpleQueue()
    with wan.open() as network:
        arguments = [(network, rank, function, variables, result) for rank in range(sum(wan.sites))]
        ranks = [fork.Process(target=_run_rank, args=each, daemon=True) for each in arguments]
        for process in ranks:
            process.start()
        gc.unfreeze()
        while running := [process.sentinel for process in ranks if process.exitcode is None]:
            if any(process.exitcode for process in ranks) or not wait(running, _MAX_SECONDS):
                break
        if failed := [rank for rank, process in enumerate(ranks) if process.exitcode != 0]:
            sys.exit(f"ranks {failed} have failed or do not end")
    return result.get()
