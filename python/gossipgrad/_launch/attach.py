# SPDX-License-Identifier: Apache-2.0
"""Starts the worker of a script that torchrun or srun has started (docs/torchrun.md).

Every rank starts a `gg-worker` as its child. Unless GOSSIPGRAD_COORDINATOR names a coordinator, rank 0 also starts
one, through programs.py.
"""

from __future__ import annotations

import atexit
import contextlib
import dataclasses
import datetime
import ipaddress
import json
import os
import shlex
import socket
import subprocess
import sys
import time
import uuid
from typing import Any

from .._base.device import environment_number
from .._base.errors import Error, JobError, LaunchError
from .._protocol.link import LENGTHS
from . import programs
from .programs import PROGRAM_SECONDS, Cluster, Process, ggctl, polls

_MAX_WORKERS = 10000  # the limit of workers.max
_STATUS_SECONDS = 2  # between two questions to the coordinator
_RESOLVE_SECONDS = 0.5  # between two attempts
_EXIT_EXISTS, _EXIT_FAILED, _EXIT_CANCELLED = 5, 8, 9  # of ggctl

# Rank 0 may be the server, which must stay for slower ranks and for a later init_process_group().
_stores: list[Any] = []
_workers: list[Process] = []  # the one that attach() has started


@dataclasses.dataclass(frozen=True)
class _Ranks:
    """This process among those that its launcher has started."""

    rank: int
    size: int
    local_rank: int
    one_node: bool


def attach() -> socket.socket | None:
    """Returns the script's end of the link to a new worker, with `hello` unread; None if the script runs alone.

    Raises Error, or SystemExit(0) if the job has succeeded without this replica.
    """
    return _attach(_ranks()) if is_launched() else None


def is_launched() -> bool:
    return _ranks().size > 1 or "TORCHELASTIC_RUN_ID" in os.environ or bool(os.environ.get("GOSSIPGRAD_COORDINATOR"))


def attach_group(processes: int) -> socket.socket:
    """As attach(), for process 0 of a machine's own torchrun."""
    machines = environment_number("SLURM_STEP_NUM_NODES", 1)
    if not os.environ.get("GOSSIPGRAD_COORDINATOR"):
        if machines > 1:
            raise LaunchError(f"the {machines} machines of this srun would train alone: set GOSSIPGRAD_COORDINATOR")
        _say(
            f"the {processes} processes of this torchrun are one worker, so nothing gossips. For {processes} workers, "
            f"use `ggctl local run --workers {processes} -- python ...`; for other machines, set GOSSIPGRAD_COORDINATOR"
        )
    ranks = _Ranks(environment_number("SLURM_NODEID", 0) if machines > 1 else 0, machines, 0, machines == 1)
    return _attach(ranks, processes)


def _attach(ranks: _Ranks, processes: int = 0) -> socket.socket:
    named = os.environ.get("GOSSIPGRAD_COORDINATOR", "")
    if "TORCHELASTIC_RUN_ID" in os.environ:
        programs.die_with_parent()  # torchrun puts each script into its own session, where it would survive a SIGKILL
    os.environ["GOSSIPGRAD_LOCAL_RANK"] = str(ranks.local_rank)
    timeout = environment_number("GOSSIPGRAD_LAUNCH_TIMEOUT", 600)

    certs = os.path.abspath(given) if (given := os.environ.get("GOSSIPGRAD_CERTS")) else ""
    local = _is_loopback(_resolve(_host(named), "GOSSIPGRAD_COORDINATOR", timeout)) if named else ranks.one_node
    if not (local or certs or programs.allows_plain_network()):
        raise LaunchError(
            "this job spans several machines, so it needs certificates. Create them with\n"
            "    ggctl certs init certs\n"
            "    for role in coordinator worker submit; do ggctl certs issue certs --role $role --name $role; done\n"
            "and set GOSSIPGRAD_CERTS to that directory on every machine. Or, if everybody who can reach the machines "
            "may read and change the model, set GOSSIPGRAD_INSECURE_NETWORK=1"
        )
    # Every rank finds its own mistakes before it waits for the others.
    programs.program("gg-worker")
    submit = submit_arguments(ranks.size, elastic=bool(named))
    if processes and not _spec(submit)["script"].get("processes"):
        submit = ["--set", f"script.processes={processes}", *submit]
    name = ggctl("submit", "--dry-run", "client", "-o", "name", *submit).stdout.strip().removeprefix("job/")

    cluster, supervisor = (Cluster(named, certs), None) if named else _rendezvous(ranks, certs, timeout)
    with contextlib.ExitStack() as on_failure:
        on_failure.callback(programs.release, supervisor)
        if named:
            _raise_if_over(name, cluster.job(name))  # a late replica must not train the job again
        if ranks.rank == 0:
            submitted = ggctl(*cluster.client_flags(), "submit", *submit, check=False)
            if submitted.returncode not in (0, _EXIT_EXISTS):
                raise LaunchError(f"cannot submit job {name} to {cluster.address}: {submitted.stderr.strip()}")
            _say(f"follow the job with: {shlex.join(['ggctl', *cluster.client_flags(), 'watch', name])}")
        link, worker = _start_worker(cluster, ranks, name, elastic=bool(named))
        for undo in (worker.wait, worker.kill, link.close):
            on_failure.callback(undo)
        _await_hello(link, worker, cluster, name, timeout)
        on_failure.pop_all()

    atexit.register(_detach, link, worker, supervisor, cluster, name, timeout)
    os.register_at_fork(after_in_child=lambda: atexit.unregister(_detach))
    _workers.append(worker)
    return link


def signal_worker(number: int) -> bool:
    """Passes a signal on to the worker that attach() has started. False if there is none."""
    for worker in _workers:
        worker.send_signal(number)
    return bool(_workers)


def _say(text: str) -> None:
    print(f"gossipgrad: {text}", file=sys.stderr, flush=True)


def _within(seconds: int) -> str:
    return f"within {seconds} s (GOSSIPGRAD_LAUNCH_TIMEOUT)"


def _words(variable: str) -> list[str]:
    try:
        return shlex.split(os.environ.get(variable, ""))
    except ValueError as error:
        raise LaunchError(f"{variable}: {error}") from None


def _ranks() -> _Ranks:
    # Not SLURM_NTASKS, which the batch script of a whole allocation has too.
    rank, size = environment_number("SLURM_PROCID", 0), environment_number("SLURM_STEP_NUM_TASKS", 1)
    if "RANK" in os.environ and "WORLD_SIZE" in os.environ:  # these win, because srun may have started torchrun
        rank, size = environment_number("RANK", 0), environment_number("WORLD_SIZE", 1)
    local_rank = environment_number("LOCAL_RANK", environment_number("SLURM_LOCALID", 0))
    one_node = environment_number("SLURM_STEP_NUM_NODES", 0) == 1
    local_size = environment_number("LOCAL_WORLD_SIZE", size if one_node else 1)
    return _Ranks(rank if size > 1 else 0, size, local_rank, local_size == size)


def submit_arguments(ranks: int, elastic: bool) -> list[str]:
    """Of `ggctl submit`, for a job that starts with the launcher's ranks. An elastic one takes all that come later."""
    file = os.environ.get("GOSSIPGRAD_JOB")
    settings = [word for setting in _words("GOSSIPGRAD_SET") for word in ("--set", setting)]
    # The command is only shown, but ggctl refuses control characters, and a first word that is empty or has "=".
    command = ["".join(letter if letter.isprintable() else "?" for letter in word) for word in sys.argv]
    command[0] = command[0].replace("=", "?") or "python"

    def arguments(*size: str) -> list[str]:
        return [*(["-f", file] if file else []), *size, *settings, "--", *command]

    if not elastic:
        return arguments("--workers", str(ranks))
    size = ["--set", f"workers.max={_MAX_WORKERS}", "--set", "workers.dedicated=true"]
    asked = _spec(arguments(*size))["workers"]
    return arguments(*size, "--set", f"workers.min={max(asked['min'], min(ranks, asked['max']))}")


def _spec(submit: list[str]) -> Any:
    return json.loads(ggctl("submit", "--dry-run", "client", "-o", "json", *submit).stdout)["spec"]


def _host(address: str) -> str:
    host, _, port = address.rpartition(":")
    if not host or not port.isdecimal():
        raise LaunchError(f"GOSSIPGRAD_COORDINATOR must be HOST:PORT, not {address!r}")
    return host.strip("[]")


def _resolve(host: str, variable: str, timeout: int = 0) -> str:
    """An IP address of the host, IPv4 if it has one. A Pod's name may take a while to appear."""
    deadline, told = time.monotonic() + timeout, False
    while True:
        try:
            found = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
            return str(min(found, key=lambda entry: entry[0] != socket.AF_INET)[4][0])
        except OSError as error:
            failure = f"{variable}: cannot resolve {host}: {error}"
        if time.monotonic() >= deadline:
            raise LaunchError(failure)
        if not told:
            _say(f"{failure}; trying for {timeout} s (GOSSIPGRAD_LAUNCH_TIMEOUT)")
        told = True
        time.sleep(_RESOLVE_SECONDS)


def _is_loopback(ip: str) -> bool:
    return ipaddress.ip_address(ip).is_loopback


def _probe(ip: str) -> socket.socket:
    return socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET, socket.SOCK_DGRAM)


def _own_ip(peer_ip: str) -> str:
    """This machine's address on its route to another."""
    with _probe(peer_ip) as probe:
        try:
            probe.connect((peer_ip, 1))  # sends nothing
        except OSError as error:
            raise LaunchError(f"no route to {peer_ip}, a machine of this job: {error}") from None
        return str(probe.getsockname()[0])


def _listen_ip(master_ips: list[str], rank_ips: list[str]) -> str:
    """Of rank 0's coordinator, from what MASTER_ADDR is to each rank, and from the other ranks' own addresses."""
    ip = min(master_ips, key=_is_loopback)  # a machine's own name often resolves to loopback there
    with _probe(ip) as probe, contextlib.suppress(OSError):
        probe.bind((ip, 0))
        return ip
    return _own_ip(min(rank_ips, key=_is_loopback))  # it is a Service or a floating address


def _rendezvous(ranks: _Ranks, certs: str, timeout: int) -> tuple[Cluster, Process | None]:
    """Waits for all ranks. Rank 0 then starts a coordinator, whose supervisor it gets as well."""
    if ranks.size == 1:
        return programs.start_supervisor("127.0.0.1", certs, temporary_certs=not certs)
    host, port = os.environ.get("MASTER_ADDR"), environment_number("MASTER_PORT", 0)
    if not host or not port:
        raise LaunchError(
            f"this is rank {ranks.rank} of {ranks.size}, and cannot find the others: set MASTER_ADDR and MASTER_PORT "
            "to the host of rank 0 and a free port there, or GOSSIPGRAD_COORDINATOR to a coordinator's HOST:PORT"
        )
    master_ip = "127.0.0.1" if ranks.one_node else _resolve(host, "MASTER_ADDR", timeout)

    # torch's types do not declare the stores as exported.
    from torch.distributed import PrefixStore, TCPStore  # type: ignore[attr-defined]

    serves = ranks.rank == 0 and os.environ.get("TORCHELASTIC_USE_AGENT_STORE") != "True"
    limit = datetime.timedelta(seconds=timeout)
    try:
        # multi_tenant and no world size: init_process_group() can share the server, and counts only its own clients.
        tcp = TCPStore(host, port, is_master=serves, timeout=limit, wait_for_workers=False, multi_tenant=True)
        _stores.append(tcp)
        store = PrefixStore("gossipgrad", tcp)
        if ranks.rank == 0:
            return _lead(store, ranks, master_ip, certs, timeout)
        return _follow(store, ranks, master_ip, certs, timeout), None
    except Error:
        raise
    except RuntimeError as error:
        cause = str(error).partition("\n")[0]
        raise LaunchError(f"rank {ranks.rank} cannot use the store of rank 0 at {host}:{port}: {cause}") from None


# The store keeps its keys when torchrun restarts the scripts, and nodes count restarts differently. So each rank asks
# with a new random word, and rank 0 answers with its own, which prefixes the keys of this attempt.
def _lead(store: Any, ranks: _Ranks, master_ip: str, certs: str, timeout: int) -> tuple[Cluster, Process]:
    attempt = uuid.uuid4().hex
    missing = list(range(1, ranks.size))
    for _ in polls(timeout):
        for rank in missing:
            if store.check([f"question/{rank}"]):
                store.set(f"answer/{store.get(f'question/{rank}').decode()}", attempt)
        missing = [rank for rank in missing if not store.check([f"{attempt}/{rank}"])]
        if not missing:
            break
    else:
        raise LaunchError(f"these ranks did not join {_within(timeout)}: {', '.join(map(str, missing))}")
    seen, own = zip(*(store.get(f"{attempt}/{rank}").decode().split() for rank in range(1, ranks.size)))
    ip = master_ip if ranks.one_node else _listen_ip([master_ip, *seen], list(own))
    cluster, supervisor = programs.start_supervisor(ip, certs, temporary_certs=ranks.one_node and not certs)
    store.set(f"{attempt}/cluster", json.dumps(dataclasses.asdict(cluster)))
    return cluster, supervisor


def _follow(store: Any, ranks: _Ranks, master_ip: str, certs: str, timeout: int) -> Cluster:
    def get(key: str, seconds: int, failure: str) -> str:
        for _ in polls(seconds):
            if store.check([key]):
                return str(store.get(key).decode())
        raise LaunchError(f"{failure} {_within(seconds)}")

    question = uuid.uuid4().hex
    store.set(f"question/{ranks.rank}", question)
    attempt = get(f"answer/{question}", timeout, "rank 0 did not join")
    store.set(f"{attempt}/{ranks.rank}", f"{master_ip} {_own_ip(master_ip)}")
    # Longer than rank 0 waits, because it can name the missing ranks.
    cluster = Cluster(**json.loads(get(f"{attempt}/cluster", timeout + PROGRAM_SECONDS, "rank 0 started no job")))
    if certs or not ranks.one_node:
        return Cluster(cluster.address, certs)
    # Anybody can write to the store.
    if not os.path.isdir(cluster.certs) or os.stat(cluster.certs).st_uid != os.geteuid():
        raise LaunchError(f"the certificates of rank 0, {cluster.certs!r}, are not a directory of this user")
    return cluster


def worker_flags(own_ip: str, defaults: dict[str, str]) -> list[str]:
    """The user's, and the defaults of those that they have not given."""
    defaults = {"--listen": programs.any_port(own_ip), "--pin": "off", "--log-level": "warning", **defaults}
    defaults["--threads"] = "1"  # it only mixes vectors; the CPUs are the script's
    flags = _words("GOSSIPGRAD_WORKER_FLAGS")
    given = {flag.partition("=")[0] for flag in flags}
    return flags + [f"{flag}={value}" for flag, value in defaults.items() if flag not in given]


def _start_worker(cluster: Cluster, ranks: _Ranks, job: str, elastic: bool) -> tuple[socket.socket, Process]:
    own_ip = _own_ip(_resolve(_host(cluster.address), "GOSSIPGRAD_COORDINATOR"))
    flags = worker_flags(own_ip, {"--job": job} if elastic else {"--worker-id": f"worker-{ranks.rank}"})
    if ranks.size > 1:
        flags += ["--topology", f"launcher-rank={ranks.rank}"]  # the coordinator orders the first view by it
    if not elastic:
        flags.append("--no-handover")  # no successor will come
    flags = ["--coordinator", cluster.address, *cluster.daemon_flags("worker"), *flags]
    ours, theirs = socket.socketpair()
    with theirs:
        flags += ["--script-fd", str(theirs.fileno())]
        return ours, programs.start("gg-worker", flags, pass_fds=[theirs.fileno()])


def _raise_if_over(name: str, status: dict[str, Any]) -> None:
    again = f"to train again, run `ggctl delete job {name}` or give the job another name"
    if status.get("state") == "Succeeded":
        _say(f"job {name} has already succeeded; {again}")
        raise SystemExit(0)
    if status.get("state") in ("Failed", "Cancelled"):
        raise JobError(f"job {name} is over ({status['state']}: {status['reason']}); {again}")


def _await_hello(link: socket.socket, worker: Process, cluster: Cluster, name: str, timeout: int) -> None:
    status: dict[str, Any] = {}
    for _ in polls(timeout):
        if programs.readable(link, _STATUS_SECONDS):
            break
        status = cluster.job(name)
        _raise_if_over(name, status)
    else:
        state = f"{status['state']}: {status['reason']}" if status else "the coordinator does not show it"
        raise LaunchError(f"job {name} at {cluster.address} did not take this worker {_within(timeout)}; {state}")
    if (first := _peek_message(link)) is None:
        _raise_if_over(name, cluster.job(name))
        raise LaunchError(f"gg-worker ended with status {_reap(worker)} before job {name} began; its log is above")
    if first["op"] == "hello" and first["job"] != name:
        raise LaunchError(
            f"the coordinator at {cluster.address} gave this worker to job {first['job']}, not to {name}: "
            "upgrade the coordinator, or give each torchrun job one of its own"
        )


def _peek_message(link: socket.socket) -> dict[str, Any] | None:
    """The first message, which stays unread; None if the worker has gone."""
    for _ in polls(PROGRAM_SECONDS):
        data = b""
        with contextlib.suppress(ConnectionError):
            data = link.recv(1 << 16, socket.MSG_PEEK)
        if not data:
            return None
        header, text = data[: LENGTHS.size], data[LENGTHS.size :]
        if text and len(text) >= (length := LENGTHS.unpack(header)[0]):
            return dict(json.loads(text[:length]))
    raise LaunchError(f"gg-worker did not complete its first message within {PROGRAM_SECONDS} s")


def _reap(process: Process) -> int:
    try:
        return process.wait(PROGRAM_SECONDS)
    except subprocess.TimeoutExpired:
        _say(f"killing process {process.pid}, which did not exit within {PROGRAM_SECONDS} s")
        process.kill()
        return process.wait()


def _detach(
    link: socket.socket, worker: Process, supervisor: Process | None, cluster: Cluster, name: str, timeout: int
) -> None:
    """Runs when the script exits. Slurm kills what a task leaves behind, so the task waits for its processes."""
    with contextlib.suppress(OSError):
        link.shutdown(socket.SHUT_RDWR)  # also for the copies in forked children
    finished = _reap(worker) == 0 and not hasattr(sys, "last_value")
    if supervisor is None:
        return
    if not finished:  # exit at once, so that the launcher learns of it
        if (status := cluster.job(name)).get("state") in ("Failed", "Cancelled"):
            _say(f"job {name}: {status['state']}: {status['reason']}")
        programs.release(supervisor)
        return
    wait = ["wait", name, "--timeout", str(timeout)]
    outcome = ggctl(*cluster.client_flags(), *wait, check=False, seconds=timeout + PROGRAM_SECONDS)
    programs.release(supervisor)
    if outcome.returncode != 0:
        _say(outcome.stderr.strip())
    if outcome.returncode in (0, _EXIT_FAILED, _EXIT_CANCELLED):
        with contextlib.suppress(subprocess.TimeoutExpired):
            supervisor.wait(PROGRAM_SECONDS)
    if outcome.returncode in (_EXIT_FAILED, _EXIT_CANCELLED):
        sys.stdout.flush()
        os._exit(outcome.returncode)  # the only way for an exit handler to change the status
