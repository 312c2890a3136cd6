# SPDX-License-Identifier: Apache-2.0
"""One run of train.py under one library, in network namespaces of our own."""

import contextlib
import dataclasses
import importlib
import json
import os
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any, NotRequired, TypedDict

from recipe import Recipe

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tests/support"))
from harness import cluster, net, processes  # noqa: E402

TIMEOUT_SECONDS = 600  # of any one wait
POLL_SECONDS = 0.1  # torchrun's --monitor-interval
ENVIRONMENT = {
    "PYTHONPATH": f"{ROOT / 'python'}:{ROOT / 'examples/pytorch'}",
    "OMP_NUM_THREADS": "1",
    "CUDA_VISIBLE_DEVICES": "",
}
RESTARTING = ("ddp", "ddp-fp16", "ggrun")
# torchrun notices a loss after our lease of 3 s instead of 15 s, and waits 3 s for further machines instead of 30 s.
# Its agents poll only once a second, so that a shorter wait may miss some, which then cause another restart.
# A loss during a restart costs it the timeout of its store, 10 s instead of 60 s, after which it exits.
RENDEZVOUS = "is_host=false,keep_alive_interval=1,keep_alive_max_attempt=3,last_call_timeout=3,read_timeout=10"


class Failed(Exception):
    """The run gave no result; the text says why."""


class Event(TypedDict):
    """A batch that has ended. Without accumulation, that is a step."""

    at: float  # CLOCK_MONOTONIC, seconds
    step: int
    samples: list[int]
    pid: int
    began: NotRequired[float]


@dataclasses.dataclass(frozen=True)
class Programs:
    bin: Path  # of gg-coordinator, gg-worker and ggctl
    python: str
    script: tuple[str, ...] = ("train.py",)  # of this directory, with the arguments before the role
    variables: Mapping[str, str] = dataclasses.field(default_factory=dict)  # for every Python program


@contextlib.contextmanager
def preloaded(programs: Programs) -> Iterator[Programs]:
    """Yields programs that fork from a process which has loaded torch, so that a start costs the cores little."""
    sys.path.append(str(ROOT / "tests/python"))
    start_server = importlib.import_module("fork_start").start_fork_server
    site = str(ROOT / "tests/python/site")
    with tempfile.TemporaryDirectory(prefix="gg-bench-") as directory:
        address = f"{directory}/socket"
        with start_server(address, programs.python, **{**ENVIRONMENT, "PYTHONPATH": site}):
            variables = {"PYTHONPATH": f"{ENVIRONMENT['PYTHONPATH']}:{site}", "TEST_FORK_SERVERS": address}
            yield dataclasses.replace(programs, variables=variables)


@dataclasses.dataclass(frozen=True)
class Link:
    """Of each worker, beside its rate."""

    round_trip_ms: int = 0
    tls: bool = False
    burst: int = net.LEAST_BURST  # bytes
    queue_ms: int = net.QUEUE_MS


class Run:
    """Host 0 has the coordinator or the lighthouse. Without a rate the workers are there too, on its loopback."""

    def __init__(self, programs: Programs, recipe: Recipe, hosts: net.ShapedNetwork, directory: Path) -> None:
        self.programs, self.recipe, self.hosts, self.directory = programs, recipe, hosts, directory
        self.shaped = hosts.hosts > 1
        self.size = recipe.workers
        self.cluster = cluster.Cluster(programs.bin, directory, hosts)
        self.cluster.store = ":memory:"
        self.cluster.grace_seconds = 10
        self.children = self.cluster.process_of
        self.attempt = 0
        self.environment = {**ENVIRONMENT, **programs.variables}

    def address(self, host: int) -> str:
        return self.hosts.address[host] if self.shaped else "127.0.0.1"

    def script(self, role: str) -> list[str]:
        name, *arguments = self.programs.script
        return [self.programs.python, str(Path(__file__).with_name(name)), *arguments, role, str(self.directory)]

    def variables(self, host: int, **more: str) -> dict[str, str]:
        """Returns the environment variables for a script on that host."""
        return {
            **self.environment,
            "GLOO_SOCKET_IFNAME": "eth0" if self.shaped else "lo",
            "BENCH_ADDRESS": self.address(host),
            "BENCH_ATTEMPT": str(self.attempt),
            **more,
        }

    def spawn(self, name: str, host: int, command: list[str], **variables: str) -> None:
        self.cluster.host_of[name] = host
        self.cluster.spawn(name, *command, variables=self.variables(host, **variables))

    def start_worker(self, slot: int) -> None:
        name = f"worker-{slot}"
        host = slot + 1 if self.shaped else 0
        if self.recipe.library == "gossipgrad":
            flags = ["--allow-scripts", "--no-handover", "--listen", f"{self.address(host)}:0"]
            flags += ["--cache-dir", str(self.directory / "cache")]
            variables = self.variables(host, GOSSIPGRAD_LOCAL_RANK=str(slot))
            self.cluster.host_of[name] = host
            self.cluster.spawn_worker(name, *flags, worker_id=f"{name}-{self.attempt}", variables=variables)
        elif self.recipe.library == "ggrun":
            python, *program = self.script("train")
            launcher = [python, "-m", "gossipgrad.run", "--nnodes", str(self.size), "--node-rank", str(slot)]
            launcher += ["--master-addr", self.address(1)]
            variables = {"GOSSIPGRAD_LOCAL_RANK": str(slot), "GOSSIPGRAD_BIN": str(self.programs.bin)}
            self.spawn(name, host, [*launcher, *program], **variables)
        elif self.recipe.library.startswith("elastic"):
            python, *program = self.script("train")
            launcher = [python, str(Path(__file__).with_name("torchrun.py")), f"--nnodes=1:{self.size}"]
            launcher += ["--rdzv-backend=c10d", "--rdzv-id=bench", f"--rdzv-endpoint={self.result('rendezvous.json')}"]
            launcher += [f"--rdzv-conf={RENDEZVOUS}", f"--local-addr={self.address(host)}", "--max-restarts=1000"]
            # A shared store would keep the addresses of the last process group.
            variables = {"GOSSIPGRAD_LOCAL_RANK": str(slot), "TORCH_DISABLE_SHARE_RDZV_TCP_STORE": "1"}
            variables["TORCH_ELASTIC_WORKER_IDENTICAL"] = "1"  # That spares each restart a wait for all agents.
            self.spawn(name, host, [*launcher, *program], **variables)
        else:
            self.spawn(name, host, self.script("train"), GOSSIPGRAD_LOCAL_RANK=str(slot))

    def start(self, exchange: Mapping[str, object]) -> None:
        (self.directory / "recipe.json").write_text(json.dumps(dataclasses.asdict(self.recipe)))
        if self.recipe.library.startswith("torchft"):
            self.spawn("lighthouse", 0, self.script("lighthouse"))
            self.result("lighthouse.json")
        if self.recipe.library.startswith("elastic"):
            self.spawn("rendezvous", 0, self.script("rendezvous"))
        if self.recipe.library == "gossipgrad":
            self.cluster.host_of[self.cluster.coordinator_name] = 0
            self.cluster.spawn_coordinator(f"{self.address(0)}:0")
            self.submit(exchange)
        for slot in range(self.size):
            self.start_worker(slot)

    def submit(self, exchange: Mapping[str, object]) -> None:
        """ggctl stays until the job ends, so that a failed job shows as a failed child."""
        spec = {
            "script": {"command": self.script("train"), "env": self.environment},
            "train": {"seed": self.recipe.seed},
            "workers": {"min": self.size, "max": self.size},
            "exchange": dict(exchange),
        }
        job = {"apiVersion": "gossipgrad.dev/v1", "kind": "TrainingJob", "metadata": {"name": "bench"}, "spec": spec}
        file = self.directory / "job.yaml"
        file.write_text(json.dumps(job))
        command = self.cluster.command("submit", "-f", str(file))
        self.spawn("ggctl", 0, [*command, "--wait", "--timeout", "0"])

    def events(self, slot: int) -> list[Event]:
        path = self.directory / f"{slot}.events"
        lines = path.read_text().split("\n")[:-1] if path.exists() else []  # the last one may be incomplete
        return [json.loads(line) for line in lines]

    def wait(self, what: str, condition: Callable[[], object], seconds: float = TIMEOUT_SECONDS) -> None:
        deadline = time.monotonic() + seconds
        while not condition():
            for name, child in list(self.children.items()):
                if child.poll() and self.recipe.library.startswith("elastic") and name.startswith("worker-"):
                    slot = int(name.removeprefix("worker-"))  # A supervisor starts torchrun again.
                    self.lose(slot)
                    self.start_worker(slot)
                elif child.poll():
                    lines = self.cluster.log_of(name).read_text(errors="replace").strip().splitlines()
                    print(*lines[-20:], sep="\n", file=sys.stderr)
                    raise Failed(f"{name} exited with {child.returncode}: {''.join(lines[-1:])[:300]}")
            if "ggctl" in self.children and self.children["ggctl"].poll() == 0:
                deadline = min(deadline, time.monotonic() + 60)  # the job is over; only an evaluation may be left
            if time.monotonic() > deadline:
                raise Failed(f"timed out waiting for {what}")
            time.sleep(POLL_SECONDS)

    def wait_for_steps(self, count: int) -> None:
        self.wait(f"{count} steps of worker 0", lambda: len({event["step"] for event in self.events(0)}) >= count)

    def wait_for_end(self, workers: int = 0) -> None:
        for slot in range(workers or self.size):
            self.wait(f"the end of worker {slot}", (self.directory / f"{slot}.done").exists)

    def result(self, name: str) -> Any:
        """The content of a JSON file, once a child has written it."""
        self.wait(name, (self.directory / name).exists)
        return json.loads((self.directory / name).read_text())

    def tuning(self) -> str:
        """Of our job, at its end."""
        command = self.cluster.command("describe", "job", "bench", "-o", "json")
        status = json.loads(processes.output(command, 60)[1])["status"]
        for event in status["events"]:
            if event["reason"] in ("ExchangeTuned", "Shares", "LinkBound"):
                print(event["message"], file=sys.stderr)
        if not (chosen := status.get("tuning")):
            return "no change"
        counts = (f"{name} {chosen[name]}" for name in ("partners", "fragments", "period") if chosen[name] > 1)
        exchange = chosen["encoding"] if chosen["algorithm"] == "gossip-grad" else chosen["algorithm"]
        return ", ".join([exchange, *counts])

    def loss(self, workers: int = 0) -> float:
        """Waits for the end of training, so that the evaluation takes no time from it."""
        self.wait_for_end(workers)
        return self.evaluate()

    def evaluate(self) -> float:
        """Returns the loss of the workers that have finished."""
        self.spawn("evaluation", 0, self.script("evaluate"))
        return float(self.result("loss.json"))

    def lose(self, slot: int) -> None:
        """Kills all processes of a worker's host. It needs a run with a rate, in which that host is its own."""
        launcher = self.children.pop(f"worker-{slot}")
        launcher.kill()
        launcher.wait()
        for pid in net.ip("netns", "pids", self.hosts.space(slot + 1)).split():
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(pid), signal.SIGKILL)
        self.attempt += 1

    def kill_and_replace(self) -> None:
        """Kills the last worker and its script. Its replacement starts at once, with all others if they must."""
        last = self.size - 1
        victim = self.children.pop(f"worker-{last}")
        script = self.events(last)[-1]["pid"]
        victim.kill()
        with contextlib.suppress(ProcessLookupError):
            os.kill(script, signal.SIGKILL)
        victim.wait()
        self.attempt += 1
        restart = self.recipe.library in RESTARTING
        doomed = [name for name in self.children if restart and name.startswith("worker-")]
        processes.end([self.children.pop(name) for name in doomed])
        for slot in range(self.size) if restart else [last]:
            self.start_worker(slot)


@contextlib.contextmanager
def started(
    programs: Programs,
    recipe: Recipe,
    exchange: Mapping[str, object],
    mbit: float,
    link: Link | None = None,
) -> Iterator[Run]:
    """A run over links of `mbit` Mbit/s, or over loopback with 0. Its processes and namespaces end with it."""
    link = link or Link()
    network = net.ShapedNetwork(recipe.workers + 1 if mbit else 1, link.round_trip_ms, programs.bin / "gg-bench-delay")
    with tempfile.TemporaryDirectory(prefix="gg-bench-") as directory, network as hosts:
        hosts.shape_all(mbit, link.burst, link.queue_ms)
        run = Run(programs, recipe, hosts, Path(directory))
        try:
            if link.tls:
                run.cluster.use_tls()
            run.start(exchange)
            yield run
        except cluster.Broken as error:
            raise Failed(str(error)) from None
        finally:
            run.cluster.close()
