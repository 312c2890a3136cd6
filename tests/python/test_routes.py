# SPDX-License-Identifier: Apache-2.0
"""How ggrun's messages travel: by site, through the workers, and from the first step on."""

import json
import threading

import pytest
import torch
from script_cluster import ROOT
from test_unchanged import GGRUN, SCRIPT, TORCHRUN, TWO_BITS, on_one_machine, on_two_machines, run_all

from gossipgrad import LaunchError
from gossipgrad._coded.schedule import Topology, mean_schedule
from gossipgrad._compression import setting
from gossipgrad._compression.transport.pipeline import Call
from gossipgrad._compression.transport.streamed import StreamedPipeline

# isort: split
from harness import net

SHARDED = ROOT / "tests/python/scripts/sharded.py"
TLS = {"GOSSIPGRAD_ROUTE": "tls", **TWO_BITS}


class SilentWire:
    """Counts what is sent, and lets nothing arrive until it is opened."""

    def __init__(self):
        self.sent = threading.Semaphore(0)
        self.is_open = threading.Event()

    def expect(self, lane, pieces):
        return self

    def send(self, pieces):
        self.sent.release()

    def wait(self):
        assert self.is_open.wait(60)


def test_no_message_waits_for_an_earlier_ones_answer():
    wire = SilentWire()
    schedule = mean_schedule(Topology.flat(3), 0)
    pipeline = StreamedPipeline(schedule.to_owners + schedule.from_owners, wire, 0, 0, torch.device("cpu"))
    ended = []
    call = Call(lambda: torch.zeros(3, 4, dtype=torch.uint8), [lambda rows: rows[:1]], ended.append, [4, 4], 12, 1 / 64)
    batches = [pipeline.start(call) for _ in range(64)]
    assert all(wire.sent.acquire(timeout=30) for _ in set(batches))
    assert (len(set(batches)), ended) == (16, [])
    wire.is_open.set()
    pipeline.wait(batches[-1])
    assert len(ended) == 64


@pytest.mark.parametrize("device", ["cpu", pytest.param("gpu", marks=[pytest.mark.gpu(4), pytest.mark.long])])
@pytest.mark.parametrize(
    ("script", "name"), [(SCRIPT, "clips"), (SHARDED, "gradient_is_the_mean")], ids=["ddp", "fsdp"]
)
def test_unequal_sites_learn_as_torch_does_on_either_route(tmp_path, script, name, device):
    options = {"script": script, "processes": 4, "TEST_MACHINE_RANKS": "1", "TEST_SITES": "abac"}
    exact = on_one_machine(tmp_path, TORCHRUN, name, **options)[name]
    direct, relayed = (
        on_one_machine(tmp_path, GGRUN, name, **options, **TWO_BITS, GOSSIPGRAD_ROUTE=route)[name]
        for route in ("torch", "workers")
    )
    assert "3 sites (0+2, 1, 3)" in direct["said"]
    assert direct["figures"] == pytest.approx(exact["figures"], rel=0.1)
    assert relayed["weights"] == direct["weights"] != exact["weights"]
    assert "without TLS" not in relayed["said"]


def test_tls_begins_with_the_first_step_and_never_falls_back(tmp_path, capfd):
    with pytest.raises(AssertionError):
        on_one_machine(tmp_path, GGRUN, "one_step", "daemon_dies", **TLS)
    assert "as GOSSIPGRAD_ROUTE=tls asks" in json.loads((tmp_path / "out.json").read_text())["one_step"]["said"]
    assert "GOSSIPGRAD_ROUTE=tls allows no other route" in capfd.readouterr().err


def test_a_very_slow_link_takes_no_step_of_ddp_and_no_equal_weights(tmp_path):
    found = on_two_machines(tmp_path, 0.08, "one_step", "differs_in_one_bit")
    assert "By a probe" in found["one_step"]["said"]
    assert found["differs_in_one_bit"]["figures"] == [128 * 128] * 2


@pytest.mark.long
def test_sites_are_found_by_measurement(tmp_path):
    if reason := net.why_not():
        pytest.skip(reason)
    with net.ShapedNetwork(4, sites=[2, 1]) as network:
        network.shape_all(1, least_burst=4000)
        launcher = [*GGRUN, "--nnodes", 3, "--master-addr", network.address[1], "--node-rank"]
        commands = [[*network.on(1 + i), *launcher, i, SCRIPT, tmp_path / "out.json", "clips"] for i in range(3)]
        run_all(tmp_path, *commands, GLOO_SOCKET_IFNAME="eth0")
    assert "2 sites (0+1, 2)" in json.loads((tmp_path / "out.json").read_text())["clips"]["said"]


@pytest.mark.parametrize(
    ("variables", "expected"),
    [
        ({}, "auto"),
        ({"SET": "a=b"}, "workers"),
        ({"SET": "a=b", "ROUTE": "torch"}, "torch"),
        ({"ROUTE": " TLS"}, "tls"),
    ],
)
def test_the_route(monkeypatch, variables, expected):
    for name, value in variables.items():
        monkeypatch.setenv(f"GOSSIPGRAD_{name}", value)
    assert setting.route() == expected


def test_an_unknown_route_is_named(monkeypatch):
    monkeypatch.setenv("GOSSIPGRAD_ROUTE", "ssl")
    with pytest.raises(LaunchError, match="auto, torch, workers or tls, not 'ssl'"):
        setting.route()
