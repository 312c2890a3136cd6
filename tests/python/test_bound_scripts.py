# SPDX-License-Identifier: Apache-2.0
"""A script on workers of its own, as in a Kubernetes run."""

import shutil
import sys

import pytest
from script_cluster import wait_for

# isort: split
from gg_team import Team  # script_cluster has put it on the path.

SCRIPT = """
import os, pathlib, time, torch, gossipgrad
model = torch.nn.Linear(4, 1)
optimizer = torch.optim.SGD(model.parameters(), 0.1)
job = gossipgrad.join(model, optimizer)
for _ in job.steps(20):
    optimizer.zero_grad()
    model(torch.ones(4)).square().sum().backward()
    optimizer.step()
job.finish()
if job.is_writer:
    print("exporting", flush=True)
    time.sleep(600 if os.environ["MACHINE"] == "first" else 0)
    pathlib.Path("out/export.txt").write_text(str(model(torch.ones(4)).item()))
"""


@pytest.mark.long
def test_a_script_repeats_its_end_if_the_writer_is_evicted_there(tmp_path):
    with Team(tmp_path) as team:
        team.open()
        (team.project / "train.py").write_text(SCRIPT)
        fields = "workers.dedicated=true script.directory=project model.output=project/out checkpoint.folder=saved"
        flags = ["--name=run", "--workers=2", "--upload-checkpoints", *(f"--set={field}" for field in fields.split())]
        team.ggctl("apply", *flags, "--", sys.executable, "train.py")
        for name in ("first", "second"):
            team.add_worker(name, "--job=run", "--grace-seconds=3")
        wait_for(lambda: "job finished" in team.ggctl("logs", "run", code=None), "rank 1's end", 300, every=1)
        team.await_log("run", "exporting")
        team.process_of["first"].terminate()
        team.process_of["first"].wait(60)
        shutil.rmtree(team.project / "out")
        assert team.boot("third", "--job=run").wait(300) == 0
        team.ggctl("model", "pull", "run")
        assert (tmp_path / "out/final.safetensors").exists()
        assert (tmp_path / "out/export.txt").exists()


SAVES_ITS_BEST = """
import os, pathlib, time, torch, gossipgrad
model = torch.nn.Linear(4, 1)
optimizer = torch.optim.SGD(model.parameters(), 0.1)
job = gossipgrad.join(model, optimizer)
for step in job.steps(20):
    optimizer.zero_grad()
    model(torch.ones(4)).square().sum().backward()
    optimizer.step()
    if step == 3:
        pathlib.Path("best.txt").write_text("3")
job.finish()
"""


def test_what_a_run_saves_in_its_working_directory_can_be_pulled(tmp_path):
    with Team(tmp_path) as team:
        team.open()
        (team.project / "train.py").write_text(SAVES_ITS_BEST)
        fields = ("--set=workers.dedicated=true", "--set=script.directory=project")
        team.ggctl("apply", "--name=run", *fields, "--", sys.executable, "train.py")
        assert team.boot("pod", "--job=run").wait(300) == 0
        shutil.rmtree(team.project)
        team.ggctl("model", "pull", "run")
        assert [path.name for path in (tmp_path / "run-files").iterdir()] == ["best.txt"]
        assert (tmp_path / "model.safetensors").exists()
