# SPDX-License-Identifier: Apache-2.0
"""Starts the worker of a script that torchrun or srun has started (docs/torchrun.md).

Every rank starts a `gg-worker` as its child. Unless GOSSIPGRAD_COORDINATOR names a coordinator, rank 0 also runs this
file as a program, the supervisor, which owns a coordinator and its files. The supervisor outlives rank 0 while any
worker is left, and so can clean up after a SIGKILL. It runs outside the package, with the standard library only.
"""

from __future__ import annotations

import atexit
import contextlib
import ctypes
import dataclasses
import datetime
import ipaddress
import json
import os
import select
import shlex
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING or __package__:
    from ._errors import Error
else:  # the supervisor, which must not wait for torch to load
    Error = RuntimeError

_MAX_WORKERS = 10000  # the limit of workers.max
_PROGRAM_SECONDS = 60  # for a program to start, answer or exit
_POLL_SECONDS = 0.05
_STATUS_SECONDS = 2  # between two questions to the coordinator
_PR_SET_PDEATHSIG = 1
_FRAME_HEADER = struct.Struct("<IQ")
_EXIT_EXISTS, _EXIT_FAILED, _EXIT_CANCELLED = 5, 8, 9  # of ggctl

# Rank 0 may be the server, which must stay for slower ranks and for a later init_process_group().
_stores: list[Any] = []


@dataclasses.dataclass(frozen=True)
class _Ranks:
    """This process among those that its launcher has started."""

    rank: int
    size: int
    local_rank: int
    one_node: bool


@dataclasses.dataclass(frozen=True)
class _Cluster:
    """How to reach a coordinator."""

    address: str
    certs: str  # a directory of `ggctl certs`; "" = no TLS

    def certificate(self, *names: str) -> str:
        for name in names:
            if Path(self.certs, name, "tls.key").is_file():
                return str(Path(self.certs, name))
        raise Error(
            f"GOSSIPGRAD_CERTS: {Path(self.certs, names[0], 'tls.key')} is missing on {socket.gethostname()}; create "
            f"it with `ggctl certs issue {shlex.quote(self.certs)} --role {names[0]} --name {names[0]}`"
        )

    def daemon_flags(self, role: str) -> list[str]:
        if self.certs:
            return ["--tls", self.certificate(role)]
        return ["--insecure-network" if _allows_plain_network() else "--insecure"]

    def client_flags(self) -> list[str]:
        return ["--server", self.address, *(["--tls", self.certificate("submit", "admin")] if self.certs else [])]

    def job(self, name: str) -> dict[str, Any]:
        """The status of the newest job of that name; empty if the coordinator has none or does not answer."""
        done = _ggctl(*self.client_flags(), "get", f"job/{name}", "-o", "json", check=False)
        if done.returncode != 0:
            return {}
        found = json.loads(done.stdout)
        return dict(found.get("items", [found])[-1]["status"])


def attach() -> socket.socket | None:
    """Returns the script's end of the link to a new worker, with `hello` unread; None if the script runs alone.

    Raises Error, or SystemExit(0) if the job has succeeded without this replica.
    """
    named = os.environ.get("GOSSIPGRAD_COORDINATOR", "")
    torchrun = "TORCHELASTIC_RUN_ID" in os.environ
    ranks = _ranks()
    if ranks.size == 1 and not torchrun and not named:
        return None
    if torchrun:
        _die_with_parent()  # torchrun puts each script into its own session, where it would survive a SIGKILL
    os.environ["GOSSIPGRAD_LOCAL_RANK"] = str(ranks.local_rank)
    timeout = _number("GOSSIPGRAD_LAUNCH_TIMEOUT", 600)

    certs = os.environ.get("GOSSIPGRAD_CERTS", "")
    certs = certs and os.path.abspath(certs)
    local = _is_loopback(_resolve(_host(named), "GOSSIPGRAD_COORDINATOR")) if named else ranks.one_node
    if not (local or certs or _allows_plain_network()):
        raise Error(
            "this job spans several machines, so it needs certificates. Create them with\n"
            "    ggctl certs init certs\n"
            "    for role in coordinator worker submit; do ggctl certs issue certs --role $role --name $role; done\n"
            "and set GOSSIPGRAD_CERTS to that directory on every machine. Or, if everybody who can reach the machines "
            "may read and change the model, set GOSSIPGRAD_INSECURE_NETWORK=1"
        )
    # Every rank finds its own mistakes before it waits for the others.
    _program("gg-worker")
    submit = _submit_arguments(None if named else ranks.size)
    name = _ggctl("submit", "--dry-run", "client", "-o", "name", *submit).stdout.strip().removeprefix("job/")

    supervisor = None
    if named:
        cluster = _Cluster(named, certs)
    else:
        cluster, supervisor = _rendezvous(ranks, certs, timeout)
    try:
        if named:
            _raise_if_over(name, cluster.job(name))  # a late replica must not train the job again
        if ranks.rank == 0:
            submitted = _ggctl(*cluster.client_flags(), "submit", *submit, check=False)
            if submitted.returncode not in (0, _EXIT_EXISTS):
                raise Error(f"cannot submit job {name} to {cluster.address}: {submitted.stderr.strip()}")
            _say(f"follow the job with: {shlex.join(['ggctl', *cluster.client_flags(), 'watch', name])}")
        link, worker = _start_worker(cluster, "" if named else f"worker-{ranks.rank}")
        try:
            _await_hello(link, worker, cluster, name, timeout)
        except BaseException:
            link.close()
            worker.kill()
            worker.wait()
            raise
    except BaseException:
        _release(supervisor)
        raise

    script = os.getpid()

    def detach() -> None:
        if os.getpid() == script:  # not in a forked child
            _detach(link, worker, supervisor, cluster, name, timeout)

    atexit.register(detach)
    return link


def _say(text: str) -> None:
    print(f"gossipgrad: {text}", file=sys.stderr, flush=True)


def _number(variable: str, default: int) -> int:
    text = os.environ.get(variable) or str(default)
    if not text.isdecimal():
        raise Error(f"{variable} must be a whole number, not {text!r}")
    return int(text)


def _words(variable: str) -> list[str]:
    try:
        return shlex.split(os.environ.get(variable, ""))
    except ValueError as error:
        raise Error(f"{variable}: {error}") from None


def _allows_plain_network() -> bool:
    return os.environ.get("GOSSIPGRAD_INSECURE_NETWORK") == "1"


def _ranks() -> _Ranks:
    # Not SLURM_NTASKS, which the batch script of a whole allocation has too.
    rank, size = _number("SLURM_PROCID", 0), _number("SLURM_STEP_NUM_TASKS", 1)
    if "RANK" in os.environ and "WORLD_SIZE" in os.environ:  # these win, because srun may have started torchrun
        rank, size = _number("RANK", 0), _number("WORLD_SIZE", 1)
    local_rank = _number("LOCAL_RANK", _number("SLURM_LOCALID", 0))
    local_size = _number("LOCAL_WORLD_SIZE", size if _number("SLURM_STEP_NUM_NODES", 0) == 1 else 1)
    return _Ranks(rank if size > 1 else 0, size, local_rank, local_size == size)


def _die_with_parent() -> None:
    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, ctypes.c_ulong(signal.SIGKILL))


def _program(name: str) -> str:
    given = os.environ.get("GOSSIPGRAD_BIN")
    beside = os.path.dirname(sys.executable)
    found = shutil.which(name, path=given or os.pathsep.join([beside, *os.get_exec_path()]))
    if found is None:
        where = f"in GOSSIPGRAD_BIN ({given})" if given else f"in {beside} or on PATH"
        raise Error(f"cannot find {name} {where}: install the gossipgrad wheel, or set GOSSIPGRAD_BIN to its directory")
    return os.path.abspath(found)


def _environment() -> dict[str, str]:
    """For the programs: without the certificates and contexts of other clusters."""
    return {key: value for key, value in os.environ.items() if key != "GOSSIPGRAD_TLS" and not key.startswith("GGCTL_")}


def _ggctl(*arguments: str, check: bool = True, seconds: float = _PROGRAM_SECONDS) -> subprocess.CompletedProcess[str]:
    try:
        done = subprocess.run(
            [_program("ggctl"), *arguments],
            env=_environment(),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            timeout=seconds,
        )
    except subprocess.TimeoutExpired:
        raise Error(f"`ggctl {shlex.join(arguments)}` did not end within {seconds} s") from None
    if check and done.returncode != 0:
        raise Error(f"`ggctl {shlex.join(arguments)}` failed: {done.stderr.strip()}")
    return done


def _submit_arguments(workers: int | None) -> list[str]:
    """Of `ggctl submit`, for a job of so many workers; None = as many as come."""
    file = os.environ.get("GOSSIPGRAD_JOB")
    size = ["--set", f"workers.max={_MAX_WORKERS}"] if workers is None else ["--workers", str(workers)]
    settings = [word for setting in _words("GOSSIPGRAD_SET") for word in ("--set", setting)]
    # The command is only shown, but ggctl refuses control characters, and a first word that is empty or has "=".
    command = ["".join(letter if letter.isprintable() else "?" for letter in word) for word in sys.argv]
    command[0] = command[0].replace("=", "?") or "python"
    return [*(["-f", file] if file else []), *size, *settings, "--", *command]


def _host(address: str) -> str:
    host, _, port = address.rpartition(":")
    if not host or not port.isdecimal():
        raise Error(f"GOSSIPGRAD_COORDINATOR must be HOST:PORT, not {address!r}")
    return host.strip("[]")


def _resolve(host: str, variable: str) -> str:
    """An IP address of the host, IPv4 if it has one."""
    try:
        found = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except OSError as error:
        raise Error(f"{variable}: cannot resolve {host}: {error}") from None
    return str(min(found, key=lambda entry: entry[0] != socket.AF_INET)[4][0])


def _is_loopback(ip: str) -> bool:
    return ipaddress.ip_address(ip).is_loopback


def _any_port(ip: str) -> str:
    return f"[{ip}]:0" if ":" in ip else f"{ip}:0"


def _own_ip(address: str) -> str:
    """This machine's address on its route to the coordinator."""
    ip = _resolve(_host(address), "GOSSIPGRAD_COORDINATOR")
    with socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.connect((ip, 1))  # sends nothing
        except OSError as error:
            raise Error(f"no route to the coordinator at {address}: {error}") from None
        return str(probe.getsockname()[0])


def _polls(seconds: float) -> Iterator[None]:
    """Yields at short intervals for that long, and at least once."""
    deadline = time.monotonic() + seconds
    yield
    while time.monotonic() < deadline:
        time.sleep(_POLL_SECONDS)
        yield


def _rendezvous(ranks: _Ranks, certs: str, timeout: int) -> tuple[_Cluster, subprocess.Popen[bytes] | None]:
    """Waits for all ranks. Rank 0 then starts a coordinator, whose supervisor it gets as well."""
    if ranks.size == 1:
        return _start_supervisor("127.0.0.1", certs, temporary_certs=not certs)
    host, port = os.environ.get("MASTER_ADDR"), _number("MASTER_PORT", 0)
    if not host or not port:
        raise Error(
            f"this is rank {ranks.rank} of {ranks.size}, and cannot find the others: set MASTER_ADDR and MASTER_PORT "
            "to the host of rank 0 and a free port there, or GOSSIPGRAD_COORDINATOR to a coordinator's HOST:PORT"
        )
    master_ip = "127.0.0.1" if ranks.one_node else _resolve(host, "MASTER_ADDR")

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
        raise Error(f"rank {ranks.rank} cannot use the store of rank 0 at {host}:{port}: {cause}") from None


# The store keeps its keys when torchrun restarts the scripts, and nodes count restarts differently. So each rank asks
# with a new random word, and rank 0 answers with its own, which prefixes the keys of this attempt.
def _lead(
    store: Any, ranks: _Ranks, master_ip: str, certs: str, timeout: int
) -> tuple[_Cluster, subprocess.Popen[bytes]]:
    attempt = uuid.uuid4().hex
    missing = list(range(1, ranks.size))
    for _ in _polls(timeout):
        for rank in missing:
            if store.check([f"question/{rank}"]):
                store.set(f"answer/{store.get(f'question/{rank}').decode()}", attempt)
        missing = [rank for rank in missing if not store.check([f"{attempt}/{rank}"])]
        if not missing:
            break
    else:
        raise Error(
            f"these ranks did not join within {timeout} s (GOSSIPGRAD_LAUNCH_TIMEOUT): {', '.join(map(str, missing))}"
        )
    # A machine's own name often resolves to loopback there, so take the address that the other nodes see.
    seen = [store.get(f"{attempt}/{rank}").decode() for rank in range(1, ranks.size)]
    ip = master_ip if ranks.one_node else min([master_ip, *seen], key=_is_loopback)
    cluster, supervisor = _start_supervisor(ip, certs, temporary_certs=ranks.one_node and not certs)
    store.set(f"{attempt}/cluster", json.dumps(dataclasses.asdict(cluster)))
    return cluster, supervisor


def _follow(store: Any, ranks: _Ranks, master_ip: str, certs: str, timeout: int) -> _Cluster:
    def get(key: str, seconds: int, failure: str) -> str:
        for _ in _polls(seconds):
            if store.check([key]):
                return str(store.get(key).decode())
        raise Error(f"{failure} within {seconds} s (GOSSIPGRAD_LAUNCH_TIMEOUT)")

    question = uuid.uuid4().hex
    store.set(f"question/{ranks.rank}", question)
    attempt = get(f"answer/{question}", timeout, "rank 0 did not join")
    store.set(f"{attempt}/{ranks.rank}", master_ip)
    # Longer than rank 0 waits, because it can name the missing ranks.
    cluster = _Cluster(**json.loads(get(f"{attempt}/cluster", timeout + _PROGRAM_SECONDS, "rank 0 started no job")))
    if certs or not ranks.one_node:
        return _Cluster(cluster.address, certs)
    # Anybody can write to the store.
    if not os.path.isdir(cluster.certs) or os.stat(cluster.certs).st_uid != os.geteuid():
        raise Error(f"the certificates of rank 0, {cluster.certs!r}, are not a directory of this user")
    return cluster


def _start_supervisor(ip: str, certs: str, temporary_certs: bool) -> tuple[_Cluster, subprocess.Popen[bytes]]:
    order = json.dumps({"script": os.getpid(), "ip": ip, "certs": certs, "temporary_certs": temporary_certs})
    # Its own session keeps it from the signals that torchrun and the terminal send to rank 0's process group.
    supervisor = subprocess.Popen(
        [sys.executable, "-I", "-S", __file__, order],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        bufsize=0,
        start_new_session=True,
    )
    assert supervisor.stdout is not None
    with supervisor.stdout as answers:
        line = answers.readline() if _readable(answers, 2 * _PROGRAM_SECONDS) else b""
    answer = json.loads(line or '{"error": "its supervisor did not answer"}')
    if "error" in answer:
        supervisor.terminate()
        raise Error(f"cannot start a coordinator: {answer['error']}")
    return _Cluster(**answer), supervisor


def _readable(file: Any, seconds: float) -> bool:
    poller = select.poll()  # select() fails in a script with over 1024 open files
    poller.register(file, select.POLLIN)
    return bool(poller.poll(1000 * seconds))


def _release(supervisor: subprocess.Popen[bytes] | None) -> None:
    """Lets the supervisor end the coordinator once no worker is left."""
    if supervisor is not None and supervisor.stdin is not None:
        # A byte, because forked children of the script keep the pipe open.
        with contextlib.suppress(OSError), supervisor.stdin as pipe:
            pipe.write(b"\n")


def _start_worker(cluster: _Cluster, worker_id: str) -> tuple[socket.socket, subprocess.Popen[bytes]]:
    defaults = {"--listen": _any_port(_own_ip(cluster.address)), "--pin": "off", "--log-level": "warning"}
    defaults["--threads"] = "1"  # it only mixes vectors; the CPUs are the script's
    if worker_id:
        defaults["--worker-id"] = worker_id
    flags = _words("GOSSIPGRAD_WORKER_FLAGS")
    given = {flag.partition("=")[0] for flag in flags}
    flags += [f"{flag}={value}" for flag, value in defaults.items() if flag not in given]
    command = [_program("gg-worker"), "--coordinator", cluster.address, *cluster.daemon_flags("worker"), *flags]
    ours, theirs = socket.socketpair()
    with theirs:
        worker = subprocess.Popen(
            [*command, "--script-fd", str(theirs.fileno())],
            env=_environment(),
            stdin=subprocess.DEVNULL,
            pass_fds=[theirs.fileno()],
        )
    return ours, worker


def _raise_if_over(name: str, status: dict[str, Any]) -> None:
    again = f"to train again, run `ggctl delete job {name}` or give the job another name"
    if status.get("state") == "Succeeded":
        _say(f"job {name} has already succeeded; {again}")
        raise SystemExit(0)
    if status.get("state") in ("Failed", "Cancelled"):
        raise Error(f"job {name} is over ({status['state']}: {status['reason']}); {again}")


def _await_hello(
    link: socket.socket, worker: subprocess.Popen[bytes], cluster: _Cluster, name: str, timeout: int
) -> None:
    status: dict[str, Any] = {}
    for _ in _polls(timeout):
        if _readable(link, _STATUS_SECONDS):
            break
        status = cluster.job(name)
        _raise_if_over(name, status)
    else:
        state = f"{status['state']}: {status['reason']}" if status else "the coordinator does not show it"
        raise Error(
            f"job {name} at {cluster.address} did not take this worker within {timeout} s "
            f"(GOSSIPGRAD_LAUNCH_TIMEOUT); {state}"
        )
    first = _peek_message(link)
    if first is None:
        _raise_if_over(name, cluster.job(name))
        raise Error(f"gg-worker ended with status {_reap(worker)} before job {name} began; its log is above")
    if first["op"] == "hello" and first["job"] != name:
        raise Error(
            f"the coordinator at {cluster.address} gave this worker to job {first['job']}, not to {name}: "
            "give each torchrun job a coordinator of its own"
        )


def _peek_message(link: socket.socket) -> dict[str, Any] | None:
    """The first message, which stays unread; None if the worker has gone."""
    for _ in _polls(_PROGRAM_SECONDS):
        try:
            data = link.recv(1 << 16, socket.MSG_PEEK)
        except ConnectionError:
            return None
        if not data:
            return None
        header, text = data[: _FRAME_HEADER.size], data[_FRAME_HEADER.size :]
        if text and len(text) >= (length := _FRAME_HEADER.unpack(header)[0]):
            return dict(json.loads(text[:length]))
    raise Error(f"gg-worker did not complete its first message within {_PROGRAM_SECONDS} s")


def _reap(process: subprocess.Popen[bytes]) -> int:
    try:
        return process.wait(_PROGRAM_SECONDS)
    except subprocess.TimeoutExpired:
        _say(f"killing process {process.pid}, which did not exit within {_PROGRAM_SECONDS} s")
        process.kill()
        return process.wait()


def _detach(
    link: socket.socket,
    worker: subprocess.Popen[bytes],
    supervisor: subprocess.Popen[bytes] | None,
    cluster: _Cluster,
    name: str,
    timeout: int,
) -> None:
    """Runs when the script exits. Slurm kills what a task leaves behind, so the task waits for its processes."""
    with contextlib.suppress(OSError):
        link.shutdown(socket.SHUT_RDWR)  # also for the copies in forked children
    finished = _reap(worker) == 0 and not hasattr(sys, "last_value")
    if supervisor is None:
        return
    if not finished:  # exit at once, so that the launcher learns of it
        status = cluster.job(name)
        if status.get("state") in ("Failed", "Cancelled"):
            _say(f"job {name}: {status['state']}: {status['reason']}")
        _release(supervisor)
        return
    wait = ["wait", name, "--timeout", str(timeout)]
    outcome = _ggctl(*cluster.client_flags(), *wait, check=False, seconds=timeout + _PROGRAM_SECONDS)
    _release(supervisor)
    if outcome.returncode != 0:
        _say(outcome.stderr.strip())
    if outcome.returncode in (0, _EXIT_FAILED, _EXIT_CANCELLED):
        with contextlib.suppress(subprocess.TimeoutExpired):
            supervisor.wait(_PROGRAM_SECONDS)
    if outcome.returncode in (_EXIT_FAILED, _EXIT_CANCELLED):
        sys.stdout.flush()
        os._exit(outcome.returncode)  # the only way for an exit handler to change the status


def _has_workers(cluster: _Cluster) -> bool:
    workers = json.loads(_ggctl(*cluster.client_flags(), "get", "workers", "-o", "json").stdout)["items"]
    return any(worker["state"].lower() != "lost" for worker in workers)


def _supervise(script: int, ip: str, certs: str, temporary_certs: bool) -> None:
    """Runs a coordinator, prints its _Cluster, and returns when neither the script nor any worker needs it."""
    with contextlib.ExitStack() as cleanup:
        directory = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="gossipgrad-")))
        if temporary_certs:  # other users of this machine can reach loopback
            certs = str(directory / "certs")
            _ggctl("certs", "init", certs)
            for role in ("coordinator", "worker", "submit"):
                _ggctl("certs", "issue", certs, "--role", role, "--name", role)
        port_file = directory / "addresses.json"
        command = [_program("gg-coordinator"), *_Cluster("", certs).daemon_flags("coordinator")]
        command += ["--listen", _any_port(ip), "--http-listen", "127.0.0.1:0", "--port-file", str(port_file)]
        command += ["--store", ":memory:", "--log-level", "warning", "--lease-seconds", "5"]  # as in `ggctl local run`
        coordinator = subprocess.Popen(
            command,
            env=_environment(),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            preexec_fn=_die_with_parent,
        )
        cleanup.callback(coordinator.wait)
        cleanup.callback(coordinator.kill)
        for _ in _polls(_PROGRAM_SECONDS):
            if coordinator.poll() is not None:
                raise Error(f"gg-coordinator ended with status {coordinator.returncode}; its log is above")
            with contextlib.suppress(FileNotFoundError, ValueError):
                cluster = _Cluster(json.loads(port_file.read_text())["grpc"], certs)
                break
        else:
            raise Error(f"gg-coordinator did not listen within {_PROGRAM_SECONDS} s")
        _answer(dataclasses.asdict(cluster))

        while os.getppid() == script and not _readable(sys.stdin, 0.2):
            pass
        # A worker ends with its script, and one that hangs loses its lease.
        while coordinator.poll() is None and _has_workers(cluster):
            time.sleep(0.5)


def _answer(message: dict[str, str]) -> None:
    with contextlib.suppress(BrokenPipeError):  # the script has gone, or has its answer
        os.write(sys.stdout.fileno(), json.dumps(message).encode() + b"\n")


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    try:
        _supervise(**json.loads(sys.argv[1]))
    except (Error, OSError) as failure:
        _answer({"error": str(failure)})
        sys.exit(1)
