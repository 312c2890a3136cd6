# SPDX-License-Identifier: Apache-2.0
"""Connects the ranks of torchrun or srun through torch's store, since a script may have no process group."""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import json
import os
import uuid
from collections.abc import Callable, Iterator
from typing import Any

from .._base.device import environment_number
from .._base.errors import Error, LaunchError
from .addresses import resolve
from .messages import within
from .programs import PROGRAM_SECONDS, polls

# Rank 0 may be the server, which must stay for slower ranks and for a later init_process_group().
_stores: list[Any] = []


@dataclasses.dataclass(frozen=True)
class Placement:
    """This process among those that its launcher has started."""

    rank: int
    size: int
    local_rank: int
    one_node: bool


def find_placement() -> Placement:
    # Not SLURM_NTASKS, which the batch script of a whole allocation has too.
    rank, size = environment_number("SLURM_PROCID", 0), environment_number("SLURM_STEP_NUM_TASKS", 1)
    if "RANK" in os.environ and "WORLD_SIZE" in os.environ:  # these win, because srun may have started torchrun
        rank, size = environment_number("RANK", 0), environment_number("WORLD_SIZE", 1)
    local_rank = environment_number("LOCAL_RANK", environment_number("SLURM_LOCALID", 0))
    one_node = environment_number("SLURM_STEP_NUM_NODES", 0) == 1
    local_size = environment_number("LOCAL_WORLD_SIZE", size if one_node else 1)
    return Placement(rank if size > 1 else 0, size, local_rank, local_size == size)


class SingleRank:
    """Stands for the group of a launcher that has started one process."""

    rank = 0
    master_ip = "127.0.0.1"

    def everywhere(self, action: Callable[[], Any]) -> list[Any]:
        return [action()]


class StoreGroup:
    """Gathers values from all ranks. Every rank must make the same calls, and a failure raises LaunchError.

    Attributes:
        master_ip: What MASTER_ADDR resolves to on this rank.
    """

    def __init__(self, ranks: Placement, timeout_seconds: int) -> None:
        """Returns on rank 0 when all ranks have come, and on the others when rank 0 has."""
        host = os.environ.get("MASTER_ADDR")
        port = environment_number("MASTER_PORT", 0)
        if not host or not port:
            raise LaunchError(
                f"this is rank {ranks.rank} of {ranks.size}, and cannot find the others: set MASTER_ADDR and "
                "MASTER_PORT to the host of rank 0 and a free port there, or GOSSIPGRAD_COORDINATOR to a "
                "coordinator's HOST:PORT"
            )
        self.rank = ranks.rank
        self.master_ip = "127.0.0.1" if ranks.one_node else resolve(host, "MASTER_ADDR", timeout_seconds)
        self._size = ranks.size
        self._address = f"{host}:{port}"
        self._timeout_seconds = timeout_seconds
        self._round = 0
        with self._store_errors():
            self._store = self._connect(host, port)
            self._attempt = self._lead() if self.rank == 0 else self._follow()

    def everywhere(self, action: Callable[[], Any]) -> list[Any]:
        """Returns the action's result on each rank. If it fails on any rank, all raise."""
        try:
            outcome = {"result": action()}
        except (Error, OSError) as error:
            outcome = {"error": str(error)}
        with self._store_errors():
            outcomes = self._gather(outcome)
        if "error" in outcome:
            raise LaunchError(outcome["error"])
        for rank, other in enumerate(outcomes):
            if "error" in other:
                raise LaunchError(f"{other['error']} (rank {rank})")
        return [each["result"] for each in outcomes]

    @contextlib.contextmanager
    def _store_errors(self) -> Iterator[None]:
        try:
            yield
        except Error:
            raise
        except RuntimeError as error:
            cause = str(error).partition("\n")[0]
            raise LaunchError(f"rank {self.rank} cannot use the store of rank 0 at {self._address}: {cause}") from None

    def _connect(self, host: str, port: int) -> Any:
        # torch's types do not declare the stores as exported.
        from torch.distributed import PrefixStore, TCPStore  # type: ignore[attr-defined]

        serves = self.rank == 0 and os.environ.get("TORCHELASTIC_USE_AGENT_STORE") != "True"
        limit = datetime.timedelta(seconds=self._timeout_seconds)
        # With multi_tenant and no world size, init_process_group() can share the server and count its own clients.
        tcp = TCPStore(host, port, is_master=serves, timeout=limit, wait_for_workers=False, multi_tenant=True)
        _stores.append(tcp)
        return PrefixStore("gossipgrad", tcp)

    # The store keeps its keys when torchrun restarts the scripts, and nodes count restarts differently. So each rank
    # asks with a new random word, and rank 0 answers with its own, which prefixes the keys of this attempt.
    def _lead(self) -> str:
        attempt = uuid.uuid4().hex

        def has_joined(rank: int) -> bool:
            if self._store.check([f"question/{rank}"]):
                self._store.set(f"answer/{self._store.get(f'question/{rank}').decode()}", attempt)
            return bool(self._store.check([f"{attempt}/joined/{rank}"]))

        self._wait_for_ranks(has_joined)
        return attempt

    def _follow(self) -> str:
        question = uuid.uuid4().hex
        self._store.set(f"question/{self.rank}", question)
        attempt = self._get(f"answer/{question}", self._timeout_seconds, "rank 0 did not join")
        self._store.set(f"{attempt}/joined/{self.rank}", "1")
        return attempt

    def _gather(self, value: Any) -> list[Any]:
        self._round += 1
        key = f"{self._attempt}/{self._round}"
        if self.rank != 0:
            self._store.set(f"{key}/{self.rank}", json.dumps(value))
            # This rank waits longer than rank 0, which can name the missing ranks.
            values = json.loads(self._get(key, self._timeout_seconds + PROGRAM_SECONDS, "rank 0 started no job"))
            self._store.set(f"{key}/read/{self.rank}", "1")
            return list(values)
        self._wait_for_ranks(lambda rank: self._store.check([f"{key}/{rank}"]))
        values = [value, *(json.loads(self._store.get(f"{key}/{rank}")) for rank in range(1, self._size))]
        self._store.set(key, json.dumps(values))
        # The values may make rank 0 exit, which would end the store before the others have learned why.
        self._wait_for_ranks(lambda rank: self._store.check([f"{key}/read/{rank}"]))
        return values

    def _wait_for_ranks(self, is_ready: Callable[[int], bool]) -> None:
        missing = list(range(1, self._size))
        for _ in polls(self._timeout_seconds):
            missing = [rank for rank in missing if not is_ready(rank)]
            if not missing:
                return
        raise LaunchError(f"these ranks did not join {within(self._timeout_seconds)}: {', '.join(map(str, missing))}")

    def _get(self, key: str, seconds: int, failure: str) -> str:
        for _ in polls(seconds):
            if self._store.check([key]):
                return str(self._store.get(key).decode())
        raise LaunchError(f"{failure} {within(seconds)}")
