# SPDX-License-Identifier: Apache-2.0
"""A launcher in the command of a job forms one world, or the job fails with the remedy."""

import re
import sys

import pytest
from script_cluster import Team
from trainer_records import SCRIPTS

PROGRAM = SCRIPTS / "small_programs.py"
PYTHON = sys.executable
TORCHRUN = f"{PYTHON} -m torch.distributed.run"
ACCELERATE = f"{PYTHON} -m accelerate.commands.launch"
FAILED = 8  # ggctl's exit code.


def long(*values):
    return pytest.param(*values, marks=pytest.mark.long)


def short(value):
    return str(value).replace(PYTHON, "python")


@pytest.fixture
def team(tmp_path):
    with Team(tmp_path) as made:
        made.open()
        made.add_worker("box1", "--grace-seconds", 3)
        made.add_worker("box2", "--grace-seconds", 3)
        yield made


def run(team, text, *flags, **options):
    return team.shell("job", text, "--workers", 2, "--wait", *flags, **options)


@pytest.mark.parametrize(
    ("launcher", "program", "size"),
    [
        (f"{TORCHRUN} --standalone --nnodes 1 --nproc-per-node 2", "ddp", 4),
        long(TORCHRUN, "ddp", 2),
        long("ggrun", "ddp", 2),
        long(ACCELERATE, "ddp", 2),
        long(f"{ACCELERATE} --multi_gpu --num_processes 2", "ddp", 4),
        long(PYTHON, "spawns_for_all_machines", 4),
        long(PYTHON, "lightning_for_two_machines", 2),
        long(PYTHON, "lightning_with_as_many_devices_as_workers", 2),
    ],
    ids=short,
)
def test_a_launcher_forms_one_world(team, launcher, program, size):
    run(team, f"{launcher} {PROGRAM} {program}", script__env__GOSSIPGRAD_DDP="compress")
    log = team.ggctl("logs", "job")
    assert set(re.findall(r"world of (\d)", log)) == {str(size)}
    assert "compressing" in log
    assert "without TLS" not in log
    assert team.status("job")["result"]["steps"] == 6


@pytest.mark.parametrize("launcher", [PYTHON, long(TORCHRUN)], ids=short)
def test_the_store_listens_only_at_the_workers_address(team, launcher):
    run(team, f"{launcher} {PROGRAM} probes_its_store")
    assert re.findall(r"the store is (\w+)", team.ggctl("logs", "job")) == ["confined"] * 2


@pytest.mark.parametrize(
    ("launcher", "program", "processes", "remedy"),
    [
        (TORCHRUN, "ddp", 2, "Remove the launcher"),
        long(PYTHON, "spawns_for_one_machine", 1, "--processes N"),
        long(PYTHON, "lightning", 1, "num_nodes=2"),
        long(PYTHON, "lightning_for_one_machine", 1, "num_nodes=2"),
        long(PYTHON, "lightning_spawns", 1, "num_nodes=2"),
    ],
    ids=short,
)
def test_a_launcher_that_cannot_fails_with_the_remedy(team, launcher, program, processes, remedy):
    run(team, f"{launcher} {PROGRAM} {program}", "--processes", processes, code=FAILED)
    assert remedy in team.status("job")["reason"]
    assert team.status("job")["restarts"] == 0


def test_a_loop_without_a_group_warns_and_leaves_the_link_to_the_next_program(team):
    run(team, f"{PYTHON} {PROGRAM} alone; {PYTHON} {PROGRAM} ddp", script__env__GOSSIPGRAD_DDP="compress")
    assert "without a process group" in team.events("job", "ScriptWarning")[0]
    assert "without TLS" not in team.ggctl("logs", "job")
    assert team.status("job")["result"]["steps"] == 6


@pytest.mark.long
@pytest.mark.parametrize("launcher", [f"{TORCHRUN} --nproc-per-node 2", "ggrun", ACCELERATE], ids=short)
def test_a_launcher_without_ddp_is_no_success(team, launcher):
    (team.project / "empty").touch()
    assert "--ddp" in team.submit("job", [*launcher.split(), PROGRAM, "alone"], "--workers", 2, "--wait", code=FAILED)
