# SPDX-License-Identifier: Apache-2.0
"""DDP programs with no changed line, under ggrun and ggctl. The same program under torchrun is the oracle."""

import datetime
import json
import os
import re
import subprocess
import sys
import uuid
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import pytest
import torch
import torch.distributed as dist
from script_cluster import BIN, ROOT, Network, Page, ScriptCluster, processes_with, sets, wait_for, why_not

from gossipgrad._compression.transport.host_group import HostGroup

sys.path.append(str(ROOT / "tests/python/scripts"))
import unchanged

pytestmark = pytest.mark.xdist_group("unchanged")  # One worker runs the launches that its tests share.
SCRIPT = unchanged.__file__
TORCHRUN, GGRUN = [sys.executable, "-m", "torch.distributed.run"], [BIN / "ggrun"]
ONE_MACHINE = ["--rdzv-backend=c10d", "--rdzv-endpoint=127.0.0.1:0", "--local-addr=127.0.0.1", "--nproc-per-node"]
MACHINES = ("m0", "m1")
STAYS = {"own_hook": "a communication hook of its own"}
RETURNS = {"late_hook": "returning to DDP: the program has a communication hook"}
# Their weights do not depend on a coded gradient.
UNAFFECTED = {"lacks_no_update_that_matters", "keeps_adams_second_moment", "never_clears_a_gradient"}
TWO_BITS = {"GOSSIPGRAD_DDP": "compress", "GOSSIPGRAD_BITS": "2"}
RELAYED = {"GOSSIPGRAD_SET": "exchange.fragments=2"}
CASES = [name for name in unchanged.CASES if "hsdp" not in name or torch.__version__ >= "2.16"]


def run_all(directory, *commands, **variables):
    """At once. No process and no key may be left."""
    token = uuid.uuid4().hex
    environment = {**os.environ, "GLOO_SOCKET_IFNAME": "lo", "TEST_TOKEN": token, "TMPDIR": directory, **variables}
    children = [subprocess.Popen([*map(str, command)], env=environment) for command in commands]
    try:
        assert [child.wait(600) for child in children] == [0] * len(children)
    finally:
        for child in children:
            child.terminate()
    wait_for(lambda: not processes_with(token), "the daemons to end", seconds=10, every=0.1)
    assert not list(directory.glob("gossipgrad-*"))


def on_one_machine(directory, launcher, *names, processes=2, script=SCRIPT, **variables):
    run_all(directory, [*launcher, *ONE_MACHINE, processes, script, directory / "out.json", *names], **variables)
    return json.loads((directory / "out.json").read_text())


def on_two_machines(directory, mbit, *names, processes=1, script=SCRIPT, launcher=GGRUN, wrapper=(), **variables):
    if reason := why_not():
        pytest.skip(reason)
    with Network(*MACHINES) as network:
        for name in MACHINES if mbit else ():
            network.limit(name, mbit, burst="4k")
        flags = ["--nnodes", 2, "--nproc-per-node", processes, "--master-addr", network.address["m0"]]
        program = [*wrapper, script, directory / "out.json", *names]
        commands = [
            [*network.on(name), *launcher, *flags, "--node-rank", i, *program] for i, name in enumerate(MACHINES)
        ]
        run_all(directory, *commands, GLOO_SOCKET_IFNAME="eth0", **variables)
    return json.loads((directory / "out.json").read_text())


@pytest.fixture(scope="module")
def selected(request):
    """The cases that the selected tests look at. One launch runs them all."""
    names = {item.callspec.params.get("name") for item in request.session.items if hasattr(item, "callspec")}
    return [name for name in CASES if name in names | {"plain"}]


@pytest.fixture(scope="module")
def ddp(tmp_path_factory, selected):
    return on_one_machine(tmp_path_factory.mktemp("ddp"), TORCHRUN, *selected, "padded")


@pytest.fixture(scope="module")
def compressed(tmp_path_factory, selected):
    return on_one_machine(tmp_path_factory.mktemp("compressed"), GGRUN, *selected, **TWO_BITS)


def assert_like(name, ours, ddp):
    assert ours["figures"] == pytest.approx(ddp["figures"], rel=0.1), name
    assert ("compressing" in ours["said"]) == (name not in STAYS), name
    reason = (STAYS | RETURNS).get(name)
    assert reason in ours["said"] if reason else not re.search("staying|returning", ours["said"]), name
    assert (ours["weights"] == ddp["weights"]) == (name in STAYS or name in UNAFFECTED), name


@pytest.mark.parametrize("name", CASES)
@pytest.mark.early
def test_what_ddp_promises_holds_under_compression(name, ddp, compressed):
    assert_like(name, compressed[name], ddp[name])


@pytest.mark.parametrize("name", ["one_rank_evaluates_and_saves", "replicated", "trains_in_both_modes", "closure"])
def test_the_form_of_the_loop_changes_no_bit(compressed, name):
    assert compressed[name]["weights"] == compressed["plain"]["weights"]


def test_one_bit_through_owners_keeps_ddps_learning_norm_and_second_moment(tmp_path):
    names = "after_a_local_training_and_group", "clips_and_skips_by_the_norm", "keeps_adams_second_moment"
    ddp = on_one_machine(tmp_path, TORCHRUN, *names, processes=4)
    ours = on_one_machine(tmp_path, GGRUN, *names, processes=4, GOSSIPGRAD_DDP="compress", GOSSIPGRAD_BITS="1")
    for name in names:
        assert ours[name]["figures"] == pytest.approx(ddp[name]["figures"], rel=0.2), name
    assert sum(each["said"].count("leaving this training") for each in ours.values()) == 1


def test_workers_relay_the_same_bits_and_torch_stands_in_for_a_dead_one(tmp_path, compressed):
    ours = on_one_machine(tmp_path, GGRUN, "plain", "daemon_dies", **TWO_BITS, **RELAYED)
    assert "without TLS" not in ours["plain"]["said"]
    assert re.search(r"without TLS: lost .*\n(.*\n)*.*watch it", ours["daemon_dies"]["said"])
    assert ours["plain"]["weights"] == ours["daemon_dies"]["weights"] == compressed["plain"]["weights"]


def test_the_last_line_compares_the_bytes_and_names_what_was_not_compressed(tmp_path, capfd):
    on_one_machine(tmp_path, GGRUN, "masks_by_a_hook", **TWO_BITS)
    pattern = r"sent about (\S+) MB .* at least (\S+) MB. Not compressed: (\S+) MB of gradients of .* masked tensors\n"
    (sizes,) = re.findall(pattern, capfd.readouterr().err)
    # In each of 60 steps, two machines swap 11,332 values, of which only the first layer's 1,536 are coded.
    assert list(map(float, sizes)) == pytest.approx([2.4, 2.7, 2.3], abs=0.05)


def test_a_wrong_kernel_on_one_rank_keeps_ddp(tmp_path, ddp):
    ours = on_one_machine(tmp_path, GGRUN, "broken_kernel", **TWO_BITS)["broken_kernel"]
    assert ours["weights"] == ddp["plain"]["weights"]
    assert re.match(r"gossipgrad: staying on DDP: the codec has failed .* \(rank 1\)", ours["said"])


def test_many_ranks_see_the_same_table():
    store, size = dist.HashStore(), 11

    def table_of(rank):
        timeout = datetime.timedelta(seconds=60)
        group = HostGroup(dist.ProcessGroupGloo(store, rank, size, timeout), timeout)
        return group.gather(torch.tensor([rank, -rank])).tolist(), group

    with mock.patch.dict(os.environ, GLOO_SOCKET_IFNAME="lo"), ThreadPoolExecutor(size) as threads:
        for table, _ in list(threads.map(table_of, range(size))):
            assert table == [[rank, -rank] for rank in range(size)]


def test_a_fast_link_stays_on_ddp_bit_for_bit(tmp_path, ddp):
    ours = on_two_machines(tmp_path, 0, "padded", INJECTED_SECONDS="2")["padded"]
    assert ours["weights"] == ddp["padded"]["weights"]
    assert ours["said"].startswith("gossipgrad: staying on DDP: compression would save under a tenth")


def test_a_slow_link_takes_fewer_bits_where_the_noise_can_be_corrected(tmp_path):
    ddp = on_one_machine(tmp_path, TORCHRUN, "padded", processes=4, STEPS="12")
    ours = on_two_machines(tmp_path, 0.5, "padded", "clips", processes=2, STEPS="12")
    assert_like("padded", ours["padded"], ddp["padded"])
    assert ours["padded"]["said"].startswith("gossipgrad: compressing gradients to 4 bits")
    assert re.match("gossipgrad: compressing gradients to [12] bit", ours["clips"]["said"])


@pytest.mark.long
@pytest.mark.parametrize("variables", [{}, RELAYED], ids=["torch", "workers"])
def test_all_cases_on_two_machines_with_two_processes(tmp_path, variables):
    ddp = on_one_machine(tmp_path, TORCHRUN, *CASES, processes=4)
    for name, ours in on_two_machines(tmp_path, 0, *CASES, processes=2, **TWO_BITS, **variables).items():
        assert_like(name, ours, ddp[name])


@pytest.mark.long
def test_torchrun_restarts_all_ranks_with_the_variable_alone(tmp_path):
    fresh = {"TORCH_DISABLE_SHARE_RDZV_TCP_STORE": "1"}  # or gloo may dial the addresses of the first attempt
    ours = on_one_machine(tmp_path, [*TORCHRUN, "--max-restarts=1"], "restarted", GOSSIPGRAD_DDP="compress", **fresh)
    assert "compressing" in ours["restarted"]["said"]


@pytest.mark.long
@pytest.mark.parametrize(
    ("variables", "reason"),
    [
        ({"GOSSIPGRAD_DDP": "auto"}, "all ranks are on one machine"),
        ({"GOSSIPGRAD_BIN": "/nowhere"}, "cannot find gg-worker"),
    ],
)
def test_what_cannot_be_served_runs_as_without_us(tmp_path, ddp, variables, reason):
    ours = on_one_machine(tmp_path, GGRUN, "plain", **{"GOSSIPGRAD_DDP": "compress", **variables})["plain"]
    assert ours["weights"] == ddp["plain"]["weights"] and reason in ours["said"]


@pytest.mark.long
def test_a_worker_that_does_not_start_is_named(tmp_path, compressed):
    ours = on_one_machine(tmp_path, GGRUN, "plain", **TWO_BITS, GOSSIPGRAD_WORKER_FLAGS="--no-such-flag")["plain"]
    assert ours["weights"] == compressed["plain"]["weights"] and "--no-such-flag" in ours["said"]


def test_a_cluster_restarts_all_ranks_with_the_workers_that_it_has(tmp_path):
    with ScriptCluster(3) as cluster:
        variables = ["GOSSIPGRAD_DDP=compress", f"VICTIM={cluster.process_of['w1'].pid}"]
        command = ["env", *variables, sys.executable, SCRIPT, tmp_path / "out.json", "restarted", "padded"]
        cluster.submit("job", command, 2, script__ddp="true")
        wait_for((tmp_path / "out.json").exists, "the restart", seconds=120, every=0.1)
        sent = Page(cluster.workers[0]).total("gossipgrad_gossip_bytes_total", direction="sent", transport="grpc")
        status = cluster.outcome("job")
    assert sent > 0 and status["restarts"] == 1 and status["result"]["steps"] == 70
    assert all("compressing" in result["said"] for result in json.loads((tmp_path / "out.json").read_text()).values())


def test_a_job_counts_steps_without_compression(tmp_path):
    with ScriptCluster(2) as cluster:
        command = ["env", "GOSSIPGRAD_DDP=off", sys.executable, SCRIPT, tmp_path / "out.json", "plain"]
        cluster.submit("job", command, 2, script__ddp="true")
        assert cluster.outcome("job")["result"]["steps"] == unchanged.STEPS


@pytest.mark.parametrize(
    ("flags", "program", "message"),
    [
        ([], "import os; os.environ['LOCAL_RANK']", "pass --ddp"),
        (["--ddp"], "raise SystemExit('a typo')", "status 1: a typo\n"),
    ],
)
def test_ggctl_names_a_mistake_at_once(flags, program, message):
    command = [BIN / "ggctl", "local", "run", "--workers", "2", *flags, "--", sys.executable, "-c", program]
    done = subprocess.run(command, capture_output=True, text=True, timeout=180)
    assert done.returncode and message in done.stderr and "all ranks restart" not in done.stderr


def test_a_cancelled_program_has_time_to_save(tmp_path):
    """Only rank 0 has a handler, so the other process ends at once."""
    program = 'if [ $RANK = 0 ]; then trap "sleep 2; touch saved; exit" TERM; fi; touch $RANK; sleep 600 & wait'
    with ScriptCluster(1) as cluster:
        cluster.submit(
            "job", ["sh", "-c", program], 1, script__ddp="true", script__processes=2, script__directory=tmp_path
        )
        wait_for(lambda: len(list(tmp_path.iterdir())) == 2, "both ranks")
        cluster.ggctl("cancel", "job")
        wait_for((tmp_path / "saved").exists, "the handler's end")


def test_a_drain_restarts_the_program_in_a_smaller_world(tmp_path):
    program = "touch $TORCHELASTIC_RESTART_COUNT-$RANK-of-$WORLD_SIZE; [ $WORLD_SIZE = 2 ] || sleep 600"
    with ScriptCluster(2) as cluster:
        fields = sets(workers__min=1, workers__max=2, metadata__name="job", script__directory=tmp_path)
        wait_for(lambda: len(cluster.ggctl("get", "workers", "-o", "name").stdout.split()) == 2, "both workers")
        cluster.ggctl("submit", "--ddp", "--processes", "2", *fields, "--", "sh", "-c", program)
        wait_for(lambda: len(list(tmp_path.glob("0-[0-3]-of-4"))) == 4, "four ranks")
        cluster.ggctl("drain", "w0")
        cluster.outcome("job")
    assert sorted(path.name for path in tmp_path.glob("1-*")) == ["1-0-of-2", "1-1-of-2"]
