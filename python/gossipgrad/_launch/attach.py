# SPDX-License-Identifier: Apache-2.0
"""Gives a job to a script that torchrun or srun has started (docs/launchers.md#torchrun-and-srun).

Every rank starts a `gg-worker` as its child. Unless GOSSIPGRAD_COORDINATOR names a coordinator, the ranks first start a
private cluster.
"""

from __future__ import annotations

import atexit
import contextlib
import os
import shlex
import socket

from .._base.device import environment_number
from .._base.errors import LaunchError
from . import programs
from .addresses import coordinator_host, is_loopback, listen_ip, own_ip, resolve
from .daemons import Certs, Daemons
from .job_waits import await_hello, detach, raise_if_over
from .messages import say
from .programs import Cluster, Process, ggctl
from .rendezvous import Placement, SingleRank, StoreGroup, find_placement
from .settings import given_certs, job_spec, keeping_arguments, submit_arguments
from .supervisor import die_with_parent

_EXIT_EXISTS = 5  # of ggctl
_MAX_EXCHANGED_CAS = 256  # Every TLS handshake lists all CAs, and has limited room.

_workers: list[Process] = []  # the one that attach() has started


def attach() -> socket.socket | None:
    """Returns the script's end of the link to a new worker, with `hello` unread; None if the script runs alone.

    Raises Error, or SystemExit(0) if the job has succeeded without this replica.
    """
    return _attach(find_placement()) if is_launched() else None


def is_launched() -> bool:
    return (
        find_placement().size > 1
        or "TORCHELASTIC_RUN_ID" in os.environ
        or bool(os.environ.get("GOSSIPGRAD_COORDINATOR"))
    )


def attach_group(processes: int) -> socket.socket:
    """As attach(), for process 0 of a machine's own torchrun."""
    machines = environment_number("SLURM_STEP_NUM_NODES", 1)
    if not os.environ.get("GOSSIPGRAD_COORDINATOR"):
        if machines > 1:
            raise LaunchError(f"the {machines} machines of this srun would train alone: set GOSSIPGRAD_COORDINATOR")
        say(
            f"the {processes} processes of this torchrun are one worker, so nothing gossips. For {processes} workers, "
            f"use `ggctl local run --workers {processes} -- python ...`; for other machines, set GOSSIPGRAD_COORDINATOR"
        )
    ranks = Placement(environment_number("SLURM_NODEID", 0) if machines > 1 else 0, machines, 0, machines == 1)
    return _attach(ranks, processes)


def _attach(ranks: Placement, processes: int = 0) -> socket.socket:
    named = os.environ.get("GOSSIPGRAD_COORDINATOR", "")
    if "TORCHELASTIC_RUN_ID" in os.environ:
        die_with_parent()  # torchrun puts each script into its own session, where it would survive a SIGKILL
    os.environ["GOSSIPGRAD_LOCAL_RANK"] = str(ranks.local_rank)
    timeout = environment_number("GOSSIPGRAD_LAUNCH_TIMEOUT", 600)

    source = _choose_certs(ranks, named, timeout)
    # Every rank finds its own mistakes before it waits for the others.
    programs.program("gg-worker")
    submit = submit_arguments(ranks.size, elastic=bool(named))
    if not named:
        submit = [*keeping_arguments(), *submit]
    if processes and not job_spec(submit)["script"].get("processes"):
        submit = ["--set", f"script.processes={processes}", *submit]
    name = ggctl("submit", "--dry-run", "client", "-o", "name", *submit).stdout.strip().removeprefix("job/")

    daemons = Daemons(in_background=False)
    with contextlib.ExitStack() as on_failure:
        on_failure.callback(daemons.stop)
        if named:
            daemons.cluster = Cluster(named, given_certs())
            raise_if_over(name, daemons.cluster.job(name))  # a late replica must not train the job again
        else:
            _start_cluster(daemons, ranks, source, timeout)
        cluster = daemons.cluster
        if ranks.rank == 0:
            submitted = ggctl(*cluster.client_flags(), "submit", *submit, check=False)
            if submitted.returncode not in (0, _EXIT_EXISTS):
                raise LaunchError(f"cannot submit job {name} to {cluster.address}: {submitted.stderr.strip()}")
            say(f"follow the job with: {shlex.join(['ggctl', *cluster.client_flags(), 'watch', name])}")
        link = on_failure.enter_context(_start_worker(daemons, ranks, name, elastic=bool(named)))
        assert daemons.worker
        await_hello(link, daemons.worker, cluster, name, timeout)
        on_failure.pop_all()

    atexit.register(detach, link, daemons, name, timeout)
    os.register_at_fork(after_in_child=lambda: atexit.unregister(detach))
    _workers.append(daemons.worker)
    return link


def signal_worker(number: int) -> bool:
    """Passes a signal on to the worker that attach() has started. False if there is none."""
    for worker in _workers:
        worker.send_signal(number)
    return bool(_workers)


def _choose_certs(ranks: Placement, named: str, timeout: int) -> Certs:
    """Raises LaunchError if the user has to provide certificates, and has not."""
    if named:
        is_local = is_loopback(resolve(coordinator_host(named), "GOSSIPGRAD_COORDINATOR", timeout))
    else:
        is_local = ranks.one_node or ranks.size == 1
    if given_certs():
        return Certs.GIVEN
    if is_local:
        return Certs.NONE if named else Certs.SHARED  # Other users of this machine can reach loopback.
    if programs.allows_plain_network():
        return Certs.NONE
    if named:
        raise _needs_certs("A job cannot make its own for the coordinator of GOSSIPGRAD_COORDINATOR")
    if ranks.size > _MAX_EXCHANGED_CAS:
        raise _needs_certs(f"A job makes its own only for up to {_MAX_EXCHANGED_CAS} ranks")
    return Certs.EXCHANGED


def _needs_certs(reason: str) -> LaunchError:
    return LaunchError(
        "this job spans several machines, so it needs certificates. Create them with\n"
        "    ggctl certs init certs\n"
        "    for role in coordinator worker submit; do ggctl certs issue certs --role $role --name $role; done\n"
        "and set GOSSIPGRAD_CERTS to that directory on every machine. Or, if everybody who can reach the machines "
        f"may read and change the model, set GOSSIPGRAD_INSECURE_NETWORK=1. {reason}"
    )


def _require_same_certs(sources: list[Certs]) -> None:
    """Raises LaunchError unless all ranks' daemons would accept each other."""
    settings = {Certs.GIVEN: "GOSSIPGRAD_CERTS", Certs.NONE: "GOSSIPGRAD_INSECURE_NETWORK=1"}
    described = [settings.get(each, "neither GOSSIPGRAD_CERTS nor GOSSIPGRAD_INSECURE_NETWORK=1") for each in sources]
    for rank, source in enumerate(sources):
        if source is not sources[0]:
            raise LaunchError(
                f"rank 0 has {described[0]}, but rank {rank} has {described[rank]}: set the same on every machine"
            )


def _start_cluster(daemons: Daemons, ranks: Placement, source: Certs, timeout: int) -> None:
    """Every rank must call this. It waits for the others."""
    group = StoreGroup(ranks, timeout) if ranks.size > 1 else SingleRank()
    ip = group.master_ip
    if ranks.size > 1 and not ranks.one_node:
        sources, master_ips, rank_ips = zip(*group.everywhere(lambda: (source.name, ip, own_ip(ip))))
        _require_same_certs([Certs[name] for name in sources])
        if ranks.rank == 0:
            ip = listen_ip(list(master_ips), list(rank_ips[1:]))
    daemons.start_cluster(group, ip, source)


def _start_worker(daemons: Daemons, ranks: Placement, job: str, elastic: bool) -> socket.socket:
    ip = own_ip(resolve(coordinator_host(daemons.cluster.address), "GOSSIPGRAD_COORDINATOR"))
    rank = ranks.rank if ranks.size > 1 else None
    if elastic:
        return daemons.start_worker(ip, rank, {"--job": job})
    # No successor will come, so a worker that leaves does not wait for one.
    return daemons.start_worker(ip, rank, {"--worker-id": f"worker-{ranks.rank}"}, "--no-handover")
