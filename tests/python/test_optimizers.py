# SPDX-License-Identifier: Apache-2.0
"""Any optimizer keeps its state across a resume, and takes DDP's step sizes on a replica."""

import argparse
import collections
import enum
import json
import pathlib
import sys

import numpy
import pytest
import torch
from fake_worker import Worker
from script_cluster import ROOT
from test_cluster import local_run

import gossipgrad
from gossipgrad._base import safetensors
from gossipgrad._optim.adam_correction import SecondMoment
from gossipgrad._optim.rare_rows import RareRows
from gossipgrad._optim.smoothing import Smoothing
from gossipgrad._protocol.group import Group
from gossipgrad._replica.model import Model, Overrides
from gossipgrad._replica.weight_copies import WeightCopies

SCRIPT = [sys.executable, ROOT / "tests/python/scripts/optimizers.py"]
Pair, Mode = collections.namedtuple("Pair", "a b"), enum.Enum("Mode", "ON")


def resume(out, kinds, processes, code=0):
    whole, _ = local_run(1, [*SCRIPT, out / "whole", *kinds], script__processes=2, checkpoint__folder=out)
    assert whole["warnings"] == []
    fields = {"script__processes": processes, "checkpoint__resume_from": next(out.glob("*/checkpoint-000002*"))}
    return local_run(1, [*SCRIPT, out / "rest", *kinds], code, **fields)


@pytest.mark.parametrize(
    ("kinds", "processes"),
    [("low_bit by_rows zero added_group made_later", 2), pytest.param("zero", 1, marks=pytest.mark.long)],
)
def test_a_resumed_job_ends_with_the_same_weights(tmp_path, kinds, processes):
    assert resume(tmp_path, kinds.split(), processes)[0]["warnings"] == []
    whole, rest = (json.loads((tmp_path / name).read_text()) for name in ("whole", "rest"))
    assert rest == pytest.approx(whole, abs=1e-5)


@pytest.mark.long
def test_a_state_by_process_needs_as_many_processes(tmp_path):
    assert "another state in each of 2 processes" in resume(tmp_path, ["by_rows"], 1, code=2)[1]


def test_records_need_no_pickle_and_no_other_class_is_made():
    values = [Pair(1, Mode.ON), pathlib.Path("a"), collections.deque([1], 3), argparse.Namespace(a=torch.device("cpu"))]
    values += [numpy.arange(6.0).reshape(2, 3).T, numpy.array(["a", "bc"]), collections.UserDict(a=1)]
    assert repr(safetensors.loads(safetensors.dumps(values))) == repr(values)
    with pytest.raises(gossipgrad.StateError, match="Popen"):
        safetensors.unpack(["record", ["list", ["subprocess", "Popen", "true"]]], None)


def distance(make, replicas, batch, is_used=lambda _: True):
    """How far 16 tensors follow a weak slope under much noise."""
    torch.manual_seed(0)
    weights = [torch.nn.Parameter(torch.ones(8, 8)) for _ in range(16)]
    smoothing = Smoothing(optimizer := make(weights), pytest.fail)
    SecondMoment(optimizer).workers = smoothing.workers = replicas
    for step in range(300):
        for weight in weights:
            parts = [0.2 + torch.randn(8, 8) for _ in range(batch) if is_used(step)]
            weight.grad = sum(parts) / batch if parts else None
        optimizer.step()
    return 1 - torch.stack(weights).mean().item()


@pytest.mark.parametrize(
    ("make", "is_used"),
    [
        (lambda weights: torch.optim.RMSprop(weights, 1e-3), lambda _: True),
        (lambda weights: torch.optim.Adam(weights, betas=(0.0, 0.99)), lambda _: True),
        (torch.optim.Adam, lambda _: torch.rand(()) < 0.1),
        (torch.optim.Adam, lambda step: step % 2),
    ],
    ids=["rmsprop", "no momentum", "rare experts", "alternating"],
)
def test_a_replica_moves_as_far_as_with_the_mean_gradient(make, is_used):
    ddp = distance(make, 1, 4, is_used)
    assert distance(make, 4, 1, is_used) == pytest.approx(ddp, rel=0.2)
    assert distance(make, 1, 1, is_used) < 0.6 * ddp


def test_rare_rows_of_a_sparse_table_move_as_far_as_with_the_mean_gradient():
    def movement(replicas, batch):
        torch.manual_seed(0)
        table = torch.nn.Embedding.from_pretrained(torch.zeros(400, 4), freeze=False, sparse=True)
        Smoothing(optimizer := torch.optim.SparseAdam(table.parameters()), pytest.fail).workers = replicas
        for _ in range(300):
            optimizer.zero_grad()
            table(torch.randint(400, [8 * batch])).mean().backward()
            optimizer.step()
        return table.weight.mean().item()

    ddp = movement(1, 8)
    assert movement(8, 1) == pytest.approx(ddp, rel=0.2)
    assert movement(1, 1) / ddp < 0.4


def test_a_nan_does_not_stay_in_the_average_of_the_gradients():
    weight = torch.nn.Parameter(torch.ones(2))
    Smoothing(optimizer := torch.optim.Rprop([weight]), pytest.fail).workers = 4
    for value in (torch.nan, 1.0):
        weight.grad = torch.full((2,), value)
        optimizer.step()
    assert weight.grad.isfinite().all()


def test_rarely_used_rows_are_named_once():
    table, said = torch.nn.Embedding(1000, 4), []
    Smoothing(optimizer := torch.optim.Adam(table.parameters()), said.append).workers = 4
    for step in range(20):
        optimizer.zero_grad()
        table(torch.tensor(step)).sum().backward()
        optimizer.step()
    assert ["allreduce" in line for line in said] == [True]


@pytest.mark.parametrize(
    ("rows", "kind", "head_begins_at_zero", "are_many"),
    [
        (1000, torch.optim.Adam, False, True),
        (1000, torch.optim.RMSprop, True, True),
        (1000, torch.optim.SGD, False, False),
        (20, torch.optim.Adam, False, False),
        (20, torch.optim.Adam, True, False),
    ],
)
def test_a_large_table_under_an_adaptive_optimizer_has_rare_rows(rows, kind, head_begins_at_zero, are_many):
    model = torch.nn.Sequential(torch.nn.Embedding(rows, 8), torch.nn.Linear(8, 64), torch.nn.Linear(64, 8))
    if head_begins_at_zero:
        torch.nn.init.zeros_(model[2].weight)
    rare_rows = RareRows()
    rare_rows.watch(optimizer := kind(model.parameters(), 1e-3))
    for step in range(2):
        optimizer.zero_grad()
        model(torch.tensor([step])).sum().backward()
        optimizer.step()
    assert rare_rows.are_many == are_many


def test_an_iterate_gets_the_mean_distance_from_the_weights():
    layer = torch.nn.Linear(4, 4, bias=False)
    optimizer = torch.optim.SGD(layer.parameters())
    optimizer.state[layer.weight]["z"] = z = layer.weight.detach() + 1
    copies = WeightCopies(Model(layer, [optimizer], Group(), Overrides(weight_copies=["z"])))
    copies.average(copies.drifting(), lambda own: [own, -2 * own])
    torch.testing.assert_close(z, layer.weight.detach() - 0.5)


def test_a_schedule_without_a_scheduler_gets_no_warning(recwarn):
    model = torch.nn.Linear(1, 1)
    with Worker(size=2) as worker:
        list(worker.join(model, torch.optim.SGD([{"params": model.parameters(), "initial_lr": 1}])).steps(3))
    assert not recwarn
