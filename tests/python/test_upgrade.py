# SPDX-License-Identifier: Apache-2.0
"""What scripts have saved with earlier releases continues with this one. released_jobs.py records `releases`."""

import json
import subprocess
import sys

import pytest
import torch
from released_jobs import RELEASES, SCRIPT, run_ddp, run_job
from script_cluster import ROOT

sys.path.append(str(ROOT / "tests/python/scripts"))
import gg_released
import released_ddp

QUICK = {"8a323bda", "29e4bc27/lightning", "0.3.0/script+sign-mean"}


def directories_with(pattern):
    """Returns a test parameter for each directory of `releases` in which the pattern finds something."""
    names = sorted(str(path.parent.relative_to(RELEASES)) for path in RELEASES.glob(pattern))
    assert names, f"{RELEASES} has no {pattern}"
    return [pytest.param(RELEASES / name, id=name, marks=() if name in QUICK else pytest.mark.long) for name in names]


@pytest.fixture(scope="module")
def never_stopped(tmp_path_factory):
    """Returns the final values of the script when it runs alone."""
    out = tmp_path_factory.mktemp("alone") / "result"
    subprocess.run([*SCRIPT, out], check=True, timeout=300)
    return pytest.approx(json.loads(out.read_text())["values"], abs=1e-4)


@pytest.mark.parametrize("release", directories_with("*/checkpoint-*"))
def test_a_checkpoint_of_an_earlier_release_continues_as_if_never_stopped(tmp_path, release, never_stopped):
    rest = run_job("script", tmp_path, checkpoint__resume_from=next(release.glob("checkpoint-*")))
    assert rest == {"epochs": [1, 2], "final": never_stopped}


@pytest.mark.parametrize("saved", directories_with("*/*/rest.json"))
def test_a_checkpoint_continues_as_under_its_own_release(tmp_path, saved):
    expected = json.loads((saved / "rest.json").read_text())
    # On another CPU, sign-mean may round a difference to the next bfloat16.
    expected["final"] = pytest.approx(expected["final"], abs=2e-3 if "sign-mean" in saved.name else 1e-5)
    assert run_job(saved.name, tmp_path, checkpoint__resume_from=saved) == expected


@pytest.mark.long
@pytest.mark.parametrize("release", gg_released.releases(), ids=lambda path: path.name)
def test_a_paused_script_resumes_from_its_upload_on_a_new_machine(tmp_path, release, never_stopped):
    with gg_released.ReleasedTeam(release, tmp_path / "team") as team:
        team.open()
        team.add_worker("box2")
        team.ggctl("resume", "script", user="ada")
        team.ggctl("wait", "script")
        assert [event for event in team.status("script")["events"] if event["type"] != "Normal"] == []
        (result,) = team.directory.glob("box2/**/result.json")
        assert json.loads(result.read_text()) == {"epochs": [1, 2], "values": never_stopped}


@pytest.mark.long
@pytest.mark.parametrize(
    "release", gg_released.releases(without=("0.3.0", "0.4.0", "0.5.0", "0.6.0")), ids=lambda path: path.name
)
def test_a_paused_script_keeps_its_files_and_what_it_has_agreed_on(tmp_path, release):
    script = ROOT / "tests/python/scripts/released_files.py"
    subprocess.run([sys.executable, script], cwd=tmp_path, check=True, timeout=300)
    alone = json.loads((tmp_path / "result.json").read_text())["values"]
    with gg_released.ReleasedTeam(release, tmp_path / "team") as team:
        team.open()
        team.add_worker("box2")
        team.ggctl("resume", "files", user="ada")
        team.ggctl("wait", "files")
        assert [event for event in team.status("files")["events"] if event["type"] != "Normal"] == []
        pulled = team.pull("files")
        assert [file.read_text() for file in sorted(pulled.rglob("epoch-*.txt"))] == ["box1", "box2", "box2"]
        (result,) = pulled.rglob("result.json")
        assert json.loads(result.read_text()) == {"first_machine": "box1", "values": pytest.approx(alone, abs=1e-5)}


@pytest.mark.parametrize("saved", directories_with("*/ggrun/rank-0.pt"))
def test_a_ddp_program_continues_with_the_mean_of_its_optimizer_states(tmp_path, saved):
    first, second = (torch.load(saved / f"rank-{rank}.pt") for rank in range(2))
    for index, state in first["optimizer"]["state"].items():
        for name, value in state.items():
            value.lerp_(second["optimizer"]["state"][index][name], 0.5)
    model, optimizer = released_ddp.build()
    model.load_state_dict(second["model"])
    optimizer.load_state_dict(first["optimizer"])
    released_ddp.train(model, optimizer, [0, 1], 2)
    run_ddp("resume", saved, tmp_path / "result")
    for rank in range(2):
        torch.testing.assert_close(torch.load(tmp_path / f"result-{rank}"), model.state_dict())
