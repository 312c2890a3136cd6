# SPDX-License-Identifier: Apache-2.0
"""Scripts under a real torchrun, and with srun's variables, against the programs of GOSSIPGRAD_BIN."""

import contextlib
import json
import os
import re
import shlex
import signal
import socket
import subprocess
import sys
import time
import uuid
from pathlib import Path
from unittest import mock

import pytest
import torch
from script_cluster import Network, reserve_port, why_not

from gossipgrad import LaunchError, select_device
from gossipgrad._launch import attach, programs
from gossipgrad._launch.addresses import listen_ip, resolve

SECONDS = 180
TORCHRUN = [sys.executable, "-m", "torch.distributed.run", "--local-addr=127.0.0.1"]
LAUNCHERS = ("RANK", "WORLD_SIZE", "LOCAL_", "MASTER_", "TORCHELASTIC_", "SLURM_", "GOSSIPGRAD_", "GGCTL_")

# Trains in short steps. With "hold" it is slow until the file `go` exists; the other words are things to do on the way.
SCRIPT = """
import json, os, pathlib, sys, time
import torch, torch.distributed as dist
import gossipgrad

def note(name, text):
    pathlib.Path(f"new-{os.getpid()}").write_text(text)
    os.rename(f"new-{os.getpid()}", name)

def all_reduce():
    dist.init_process_group("gloo", rank=int(me), world_size=2)
    total = torch.ones(1)
    dist.all_reduce(total)
    assert total.item() == 2

me = os.environ.get("REPLICA") or os.environ.get("RANK") or os.environ["SLURM_PROCID"]
if "group-before" in sys.argv:
    all_reduce()
model = torch.nn.Linear(4, 1)
optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
job = gossipgrad.join(model, optimizer)
if "group-after" in sys.argv:
    all_reduce()
if "reads-rank" in sys.argv and job.rank == 0:
    note(f"writer-{me}", "")
for taken, _ in enumerate(job.steps(2000 if "hold" in sys.argv else 20)):
    if taken == 3:  # the coordinator has heard of its steps, so it knows that this one has the model
        note(f"training-{me}", str(os.getpid()))
    if "raise-once" in sys.argv and me == "1" and os.environ["TORCHELASTIC_RESTART_COUNT"] == "0":
        raise ValueError("the first attempt fails")
    if "hold" in sys.argv and not os.path.exists("go"):
        time.sleep(0.1)
    optimizer.zero_grad()
    model(torch.randn(8, 4)).square().mean().backward()
    optimizer.step()
job.finish()
if "rank-1-lingers" in sys.argv and me == "1":
    time.sleep(3)
result = {"rank": job.rank, "size": job.size, "local_rank": job.local_rank, "weight": model.weight.tolist()}
note(f"done-{me}", json.dumps(result))
"""


def wait_for(condition, what):
    deadline = time.monotonic() + SECONDS
    while not (result := condition()):
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(0.05)
    return result


class Machine:
    """A directory with the script, and the processes started there, which a mark in their environment identifies."""

    def __init__(self, directory):
        self.directory, self.mark, self.logs = directory, uuid.uuid4().hex, {}
        (directory / "train.py").write_text(SCRIPT)
        (directory / "tmp").mkdir()

    def start(self, *command, **variables):
        own = {"TEST_TOKEN": self.mark, "TMPDIR": str(self.directory / "tmp"), "OMP_NUM_THREADS": "1"}
        own |= {"GLOO_SOCKET_IFNAME": "lo"}
        path = self.directory / f"{len(self.logs)}.log"
        with path.open("w") as log:
            process = subprocess.Popen(
                command, cwd=self.directory, env={**os.environ, **own, **variables}, stdout=log, stderr=log
            )
        self.logs[process] = path
        return process

    def torchrun(self, scripts, *words, options=(), **variables):
        rendezvous = ["--rdzv-backend=c10d", "--rdzv-endpoint=127.0.0.1:0", f"--nproc-per-node={scripts}"]
        return self.start(*TORCHRUN, *rendezvous, *options, "train.py", *words, **variables)

    def srun(self, tasks, *words, started=None, **variables):
        port = str(reserve_port())
        variables = {"MASTER_ADDR": "127.0.0.1", "MASTER_PORT": port, "SLURM_STEP_NUM_NODES": "1", **variables}
        variables["SLURM_STEP_NUM_TASKS"] = str(tasks)
        return [
            self.start(sys.executable, "train.py", *words, SLURM_PROCID=str(i), SLURM_LOCALID=str(i), **variables)
            for i in started or range(tasks)
        ]

    def ends(self, process, well=True):
        status = process.wait(SECONDS)
        log = self.logs[process].read_text()
        assert (status == 0) == well, f"status {status}\n{log}"
        return log

    def ggctl(self, *arguments):
        return self.ends(self.start(programs.program("ggctl"), *arguments))

    def make_certs(self):
        self.ggctl("certs", "init", "certs")
        for role in ("coordinator", "worker", "submit"):
            self.ggctl("certs", "issue", "certs", "--role", role, "--name", role)

    def training(self, name):
        """The pid of that script, once it takes steps."""
        path = self.directory / f"training-{name}"
        wait_for(lambda: path.exists() or all(process.poll() is not None for process in self.logs), path.name)
        assert path.exists(), [log.read_text() for log in self.logs.values()]
        return int(path.read_text())

    def result(self, name):
        return json.loads((self.directory / f"done-{name}").read_text())

    def assert_trained_together(self, *names):
        results = [self.result(name) for name in names]
        assert [result["size"] for result in results] == [len(names)] * len(names)
        assert all(result["weight"][0] == pytest.approx(results[0]["weight"][0], abs=1e-6) for result in results)

    def processes(self):
        found = []
        for path in Path("/proc").glob("[0-9]*/environ"):
            with contextlib.suppress(OSError):
                if self.mark.encode() in path.read_bytes():
                    found.append(int(path.parent.name))
        return found

    def assert_nothing_is_left(self):
        wait_for(lambda: not self.processes(), "all processes to end")
        assert list(self.directory.glob("tmp/gossipgrad-*")) == []


@pytest.fixture(autouse=True)
def no_launcher(monkeypatch):
    for name in list(os.environ):
        if name.startswith(LAUNCHERS) and name != "GOSSIPGRAD_BIN":
            monkeypatch.delenv(name)
    yield
    os.environ.pop("GOSSIPGRAD_LOCAL_RANK", None)


@pytest.fixture
def machine(tmp_path):
    machine = Machine(tmp_path)
    yield machine
    for pid in machine.processes():
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    for process in machine.logs:
        process.wait()


@pytest.fixture
def coordinator(machine):
    """The address of one that runs already."""
    addresses = machine.directory / "addresses.json"
    listen = ["--insecure", "--listen=127.0.0.1:0", "--http-listen=127.0.0.1:0", f"--port-file={addresses}"]
    machine.start(programs.program("gg-coordinator"), *listen, "--store=:memory:", "--settle-seconds=0.1")
    return json.loads(wait_for(lambda: addresses.exists() and addresses.read_text(), "the coordinator"))["grpc"]


@pytest.mark.parametrize("variables", [{}, {"SLURM_NTASKS": "4", "SLURM_PROCID": "0"}, {"SLURM_STEP_NUM_TASKS": "1"}])
def test_a_single_script_runs_alone(variables, monkeypatch):
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    assert attach.attach() is None


ONE_NODE = {"SLURM_STEP_NUM_TASKS": "2", "SLURM_STEP_NUM_NODES": "1"}


@pytest.mark.parametrize(
    ("variables", "said"),
    [
        ({"RANK": "1", "WORLD_SIZE": "257"}, "(?s)GOSSIPGRAD_CERTS.*GOSSIPGRAD_INSECURE_NETWORK=1.*256 ranks"),
        ({**ONE_NODE, "SLURM_STEP_NUM_NODES": "2"}, "set MASTER_ADDR and MASTER_PORT"),
        (ONE_NODE, "set MASTER_ADDR and MASTER_PORT"),
        ({**ONE_NODE, "GOSSIPGRAD_BIN": "/nonexistent"}, "cannot find gg-worker in GOSSIPGRAD_BIN"),
        ({**ONE_NODE, "GOSSIPGRAD_SET": "exchange.algoritm=sgp"}, "(?s)failed: .*algoritm"),
        ({**ONE_NODE, "GOSSIPGRAD_SET": "a='b"}, "GOSSIPGRAD_SET: No closing quotation"),
        ({**ONE_NODE, "GOSSIPGRAD_JOB": "missing.yaml"}, "(?s)failed: .*missing.yaml"),
        ({**ONE_NODE, "GOSSIPGRAD_LAUNCH_TIMEOUT": "soon"}, "must be a whole number"),
        ({"GOSSIPGRAD_COORDINATOR": "localhost"}, "must be HOST:PORT"),
    ],
)
def test_a_mistake_is_named_before_anything_starts(variables, said, monkeypatch):
    monkeypatch.setattr(sys, "argv", ["train.py"])
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    with pytest.raises(LaunchError, match=said):
        attach.attach()


@pytest.mark.parametrize("variable", ["GOSSIPGRAD_LOCAL_RANK", "LOCAL_RANK", "SLURM_LOCALID"])
@pytest.mark.parametrize(("visible", "expected"), [(0, "cpu"), (1, "cuda:0"), (8, "cuda:3")])
def test_the_device_is_known_before_join(variable, visible, expected, monkeypatch):
    current = []
    monkeypatch.setenv(variable, "3")
    monkeypatch.setattr(torch.cuda, "is_available", lambda: visible > 0)
    monkeypatch.setattr(torch.cuda, "device_count", lambda: visible)
    monkeypatch.setattr(torch.cuda, "set_device", current.append)
    assert select_device() == torch.device(expected)
    assert current == ([torch.device(expected)] if visible else [])


def test_a_name_may_appear_late(monkeypatch):
    found = socket.getaddrinfo("127.0.0.1", None)
    monkeypatch.setattr(socket, "getaddrinfo", mock.Mock(side_effect=[socket.gaierror(), socket.gaierror(), found]))
    with pytest.raises(LaunchError, match="MASTER_ADDR: cannot resolve pod-0"):
        resolve("pod-0", "MASTER_ADDR")
    assert resolve("pod-0", "MASTER_ADDR", SECONDS) == "127.0.0.1"


def test_a_master_address_of_no_interface_gives_way_to_the_route_to_the_ranks(monkeypatch):
    assert listen_ip(["127.0.0.9"], ["127.0.0.1"]) == "127.0.0.9"
    monkeypatch.setattr(socket.socket, "bind", mock.Mock(side_effect=OSError("Cannot assign requested address")))
    assert listen_ip(["127.0.0.9"], ["127.0.0.1"]) == "127.0.0.1"


@pytest.mark.parametrize("words", [["group-before"], ["group-after", "rank-1-lingers"]])
@pytest.mark.long
def test_torchrun_trains_beside_a_process_group(words, machine):
    machine.ends(machine.torchrun(2, *words))
    machine.assert_trained_together(0, 1)
    assert [(machine.result(rank)["rank"], machine.result(rank)["local_rank"]) for rank in (0, 1)] == [(0, 0), (1, 1)]
    machine.assert_nothing_is_left()


@pytest.mark.long
def test_a_named_coordinator_waits_for_all_ranks_and_keeps_their_order(machine, coordinator):
    def ggctl(*arguments):
        return json.loads(machine.ggctl("--server", coordinator, "get", *arguments, "-o", "json"))["items"]

    tasks = machine.srun(3, started=[2], GOSSIPGRAD_COORDINATOR=coordinator)
    wait_for(lambda: ggctl("workers"), "rank 2")
    tasks += machine.srun(3, started=[0], GOSSIPGRAD_COORDINATOR=coordinator)
    wait_for(lambda: len(ggctl("workers")) == 2, "rank 0")
    tasks += machine.srun(3, started=[1], GOSSIPGRAD_COORDINATOR=coordinator)
    for task in tasks:
        machine.ends(task)
    machine.assert_trained_together(0, 1, 2)
    assert [machine.result(rank)["rank"] for rank in range(3)] == [0, 1, 2]


@pytest.mark.long
def test_torchrun_restarts_scripts_that_failed(machine):
    assert "the first attempt fails" in machine.ends(machine.torchrun(2, "raise-once", options=["--max-restarts=1"]))
    machine.assert_trained_together(0, 1)
    machine.assert_nothing_is_left()


@pytest.mark.parametrize("victim", ["torchrun", "rank 0"])
@pytest.mark.plain  # A forked script would end with its stand-in in any case.
def test_nothing_is_left_after_a_kill(victim, machine):
    torchrun = machine.torchrun(2, "hold")
    script = machine.training(0)
    machine.training(1)
    os.kill(torchrun.pid if victim == "torchrun" else script, signal.SIGKILL)
    machine.ends(torchrun, well=False)
    machine.assert_nothing_is_left()


def test_a_group_without_a_coordinator_is_told_that_it_has_no_partner(monkeypatch, capsys):
    monkeypatch.setattr(attach, "_attach", lambda *_: None)
    attach.attach_group(4)
    assert "ggctl local run --workers 4" in capsys.readouterr().err
    monkeypatch.setenv("GOSSIPGRAD_COORDINATOR", "127.0.0.1:1")
    attach.attach_group(4)
    assert capsys.readouterr().err == ""


def test_two_nodes_train_with_certificates(machine):
    machine.make_certs()
    static = ["--nnodes=2", "--master-addr=127.0.0.1", f"--master-port={reserve_port()}"]
    nodes = [
        machine.start(*TORCHRUN, *static, f"--node-rank={i}", "train.py", GOSSIPGRAD_CERTS="certs") for i in (0, 1)
    ]
    for node in nodes:
        machine.ends(node)
    machine.assert_trained_together(0, 1)
    machine.assert_nothing_is_left()


def test_two_machines_make_their_own_certificates(machine):
    if reason := why_not():
        pytest.skip(reason)
    with Network("m0", "m1") as network:
        static = [*TORCHRUN[:-1], "--nnodes=2", f"--master-addr={network.address['m0']}"]
        private_tmp = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" tmp && exec "$@"']
        nodes = []
        for rank, host in enumerate(("m0", "m1")):
            (machine.directory / host).mkdir()
            torchrun = [*static, f"--node-rank={rank}", "train.py", "hold"]
            nodes.append(machine.start(*network.on(host), *private_tmp, host, *torchrun))
        machine.training(0)
        machine.training(1)

        assert len({key.read_text() for key in machine.directory.glob("m?/gossipgrad-*/worker/tls.key")}) == 2
        assert list(machine.directory.rglob("ca.key")) == []
        watch = shlex.split(re.search("follow the job with: (.*)", machine.logs[nodes[0]].read_text())[1])
        ggctl = [*network.on("m0"), *private_tmp, "m0", programs.program("ggctl"), "get", "workers"]
        assert "worker-1" in machine.ends(machine.start(*ggctl, *watch[1:5]))
        machine.ends(machine.start(*ggctl, *watch[1:3]), well=False)  # This client has no certificate.

        (machine.directory / "go").touch()
        for node in nodes:
            machine.ends(node)
    machine.assert_trained_together(0, 1)
    machine.assert_nothing_is_left()
    assert list(machine.directory.glob("m?/gossipgrad-*")) == []


def test_a_named_coordinator_on_another_machine_needs_certificates(monkeypatch):
    monkeypatch.setenv("GOSSIPGRAD_COORDINATOR", "127.0.0.1:0")
    monkeypatch.setenv("GOSSIPGRAD_BIN", "/nonexistent")
    monkeypatch.setattr(attach, "is_loopback", lambda _: False)
    with pytest.raises(LaunchError, match="this job spans several machines, so it needs certificates"):
        attach.attach()


@pytest.mark.long
@pytest.mark.parametrize("setting", ["GOSSIPGRAD_CERTS", "GOSSIPGRAD_INSECURE_NETWORK"])
def test_a_setting_that_one_machine_lacks_stops_all_ranks(setting, machine):
    common = {"SLURM_STEP_NUM_NODES": "2", "MASTER_PORT": str(reserve_port())}
    tasks = machine.srun(2, started=[1], **common) + machine.srun(2, started=[0], **common, **{setting: "1"})
    for task in tasks:
        assert re.search(f"rank 0 has {setting}.*, but rank 1 has neither", machine.ends(task, well=False))


@pytest.mark.long
def test_all_ranks_learn_that_the_coordinator_cannot_start(machine):
    machine.make_certs()
    (machine.directory / "certs/coordinator/tls.crt").write_text("")
    for task in machine.srun(2, GOSSIPGRAD_CERTS="certs"):
        assert "cannot start a coordinator: gg-coordinator ended with status" in machine.ends(task, well=False)
    machine.assert_nothing_is_left()


@pytest.mark.long
def test_a_successor_keeps_its_keys_through_its_restart(machine):
    # A script that will read its rank again is not restarted.
    (machine.directory / "train.py").write_text(SCRIPT.partition("result = ")[0])
    first, second = machine.srun(2, "hold", "reads-rank", SLURM_STEP_NUM_NODES="2")
    machine.training(0)
    machine.training(1)
    first.kill()
    wait_for((machine.directory / "writer-1").exists, "the restart")
    assert len(list(machine.directory.glob("tmp/gossipgrad-*/worker/tls.key"))) == 2
    (machine.directory / "go").touch()
    machine.ends(second)
    machine.assert_nothing_is_left()


BACKGROUND = """
import os, signal
from gossipgrad._launch.daemons import Certs, Daemons
from gossipgrad._launch.rendezvous import SingleRank

daemons = Daemons(in_background=True)
daemons.start_cluster(SingleRank(), "127.0.0.1", Certs.EXCHANGED)
link = daemons.start_worker("127.0.0.1", 0, {})
daemons.worker.send_signal(signal.SIGSTOP)
os.kill(os.getpid(), signal.SIGKILL)
"""


def test_background_daemons_end_with_a_killed_rank_even_if_they_hang(machine):
    assert machine.start(sys.executable, "-c", BACKGROUND).wait(SECONDS) == -signal.SIGKILL
    machine.assert_nothing_is_left()


@pytest.mark.long
def test_srun_trains_on_two_nodes_without_tls_if_told_to(machine):
    for task in machine.srun(2, "group-after", SLURM_STEP_NUM_NODES="2", GOSSIPGRAD_INSECURE_NETWORK="1"):
        machine.ends(task)
    machine.assert_trained_together(0, 1)
    machine.assert_nothing_is_left()


def test_the_coordinator_outlives_rank_0(machine):
    first, second = machine.srun(2, "hold")
    machine.training(0)
    machine.training(1)
    first.kill()
    (machine.directory / "go").touch()
    machine.ends(second)
    assert machine.result(1)["size"] == 1
    machine.assert_nothing_is_left()


def test_missing_ranks_are_named(machine):
    (first,) = machine.srun(3, started=[0], GOSSIPGRAD_LAUNCH_TIMEOUT="1")
    assert "did not join within 1 s (GOSSIPGRAD_LAUNCH_TIMEOUT): 1, 2" in machine.ends(first, well=False)


def test_a_worker_that_cannot_start_says_why(machine):
    log = machine.ends(machine.torchrun(1, GOSSIPGRAD_WORKER_FLAGS="--threads many"), well=False)
    assert "--threads" in log
    assert "gg-worker ended with status 64" in log
    machine.assert_nothing_is_left()


@pytest.mark.long
def test_replicas_come_and_go_with_a_named_coordinator(machine, coordinator):
    def replica(name):
        return machine.torchrun(1, "hold", REPLICA=name, GOSSIPGRAD_COORDINATOR=coordinator)

    first = replica("a")
    machine.training("a")
    second = replica("b")
    machine.training("b")
    first.kill()
    (machine.directory / "go").touch()
    machine.ends(second)
    machine.ggctl(
        "--server", coordinator, "wait", machine.ggctl("--server", coordinator, "get", "jobs", "-oname").strip()
    )
    assert "has already succeeded" in machine.ends(replica("late"))
    assert len(json.loads(machine.ggctl("--server", coordinator, "get", "jobs", "-o", "json"))["items"]) == 1


def test_the_reason_of_the_job_reaches_the_terminal(machine, coordinator):
    settings = "metadata.name=waits workers.min=2"
    script = machine.start(
        sys.executable, "train.py", REPLICA="a", GOSSIPGRAD_COORDINATOR=coordinator, GOSSIPGRAD_SET=settings
    )
    wait_for(lambda: "follow the job" in machine.logs[script].read_text() or script.poll() is not None, "the job")
    machine.ggctl("--server", coordinator, "cancel", "waits", "--reason", "no budget")
    assert "no budget" in machine.ends(script, well=False)


def test_a_job_without_a_coordinator_of_its_users_keeps_its_model_here(machine):
    machine.ends(machine.torchrun(2))
    assert len(list(machine.directory.glob("gossipgrad-runs/*/model.safetensors"))) == 1
