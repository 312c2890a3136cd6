# SPDX-License-Identifier: Apache-2.0
"""A script that is worded in an unusual way gets the usual result, or is told what to change."""

import sys

import pytest
from test_cluster import local_run

SET_UP = """
import importlib, torch, gossipgrad
from accelerate import Accelerator
net = torch.nn.Linear(1, 1)
parts = net, torch.optim.SGD(net.parameters(), 0.01), torch.utils.data.DataLoader(torch.arange(8.0)[:, None])
accelerator = Accelerator(cpu=True)

def train(batch):
    with open("read", "a") as file:
        file.write(f"{int(batch)} ")
    net(batch).sum().backward()
    parts[1].step()
"""
PREPARE = """
adapter = importlib.import_module(".accelerate", "gossipgrad")
*_, loader = adapter.prepare(accelerator, *parts, epochs=2)
"""
JOIN = """
job = gossipgrad.join(*parts[:2])
loader = job.loader(parts[2].dataset, 1, epochs=2)
for epoch in job.epochs():
    for batch in loader:
        train(batch)
job.finish()
"""
LOOP = """
for epoch in loader.epochs():
    for batch in loader:
        train(batch)
"""
LOOK = "batches = iter(loader); next(batches)\n"
READ_SIZE = "steps = 8 * accelerator.num_processes\n"


def run(out, source, code=0, name="train.py"):
    (out / name).write_text(source)
    return local_run(2, [sys.executable, name], code, script__directory=out)


@pytest.mark.parametrize(
    ("source", "warning"),
    [
        pytest.param(PREPARE + LOOK + LOOP, None, id="kept-iterator"),
        pytest.param("assert accelerator.num_processes == 1" + JOIN, None, id="no-adapter"),
        pytest.param(READ_SIZE + PREPARE + LOOP, "world size of 1 before", id="unnamed-adapter"),
        pytest.param(
            PREPARE + LOOK + "accelerator.register_for_checkpointing(torch.nn.Linear(1, 1))" + LOOP,
            "register_for_checkpointing() comes too late",
            id="late-state",
        ),
    ],
)
def test_each_sample_is_trained_and_only_a_wrong_guess_warns(tmp_path, source, warning):
    result, _ = run(tmp_path, SET_UP + source)
    assert sorted((tmp_path / "read").read_text().split()) == sorted("01234567" * 2)
    assert len(result["warnings"]) == bool(warning)
    assert all(warning in each for each in result["warnings"])


def test_an_adapter_that_is_imported_and_not_used_warns(tmp_path):
    result, _ = run(tmp_path, "import gossipgrad.accelerate" + SET_UP + READ_SIZE + JOIN)
    assert sorted((tmp_path / "read").read_text().split()) == sorted("01234567" * 2)
    (warning,) = result["warnings"]
    assert "world size of 2 because" in warning


@pytest.mark.parametrize(
    ("source", "error"),
    [
        pytest.param(LOOK + LOOP.replace("epochs()", "epochs(1)"), "epochs(1) comes too late", id="start"),
        pytest.param(
            "accelerator.save_state('state')\n" + LOOK + "accelerator.load_state('state')" + LOOP,
            "load_state() comes too late",
            id="load",
        ),
    ],
)
def test_a_look_that_would_change_the_training_is_an_error(tmp_path, source, error):
    _, said = run(tmp_path, SET_UP + PREPARE + source, code=8)
    assert error in said


def test_a_users_collective_is_exact_in_a_file_that_is_named_like_lightnings(tmp_path):
    source = """
from gossipgrad._adapter import world
world._FREE_SECONDS = -1e9  # Statistics are estimated from the start.

def update(rank):
    torch.distributed.all_reduce(rank)
    return rank

for epoch in loader.epochs():
    for batch in loader:
        train(batch)
        rank = torch.tensor([accelerator.process_index])
        assert update(rank.clone()) == 1
        estimate = accelerator.gather_for_metrics(rank)
assert estimate.tolist() == [rank, rank]
"""
    run(tmp_path, SET_UP + PREPARE + source, name="result.py")


def test_any_import_of_the_adapter_gives_lightning_one_main_process(tmp_path):
    source = """
import os, torch, lightning.pytorch as pl
torch.manual_seed(0)
from gossipgrad import lightning as adapter
pl.utilities.rank_zero_only(os.mkdir)(f"main-{os.getpid()}")

from lightning.pytorch.demos.boring_classes import BoringModel
pl.Trainer(max_steps=2, limit_val_batches=0, logger=False, strategy=adapter.Strategy()).fit(BoringModel())
"""
    run(tmp_path, source)
    assert len(list(tmp_path.glob("main-*"))) == 1
