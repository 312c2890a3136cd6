# SPDX-License-Identifier: Apache-2.0
"""What workers compare before the first step (docs/reference/script-rules.md#workers-that-differ)."""

import multiprocessing
import os
import random
import socket
import sys
import time
import types
from pathlib import Path

import pytest
import torch
from fake_worker import Worker

from gossipgrad._base import traits
from gossipgrad._compression.transport.worker_link import WorkerLink
from gossipgrad._protocol.link import SocketLink
from gossipgrad._protocol.messages import VERSION
from gossipgrad._session import data_traits

IMAGE, LABEL = (f"the training data (item {index} of a sample)" for index in range(2))
PROGRAM = {"train.py", "the version of torch", "the version of gossipgrad"}
X = torch.randn(100, 8, generator=torch.Generator().manual_seed(0))


class Samples:
    def __init__(self, get=lambda index: (X[index], index % 10)):
        self.get = get

    def __len__(self):
        return len(X)

    def __getitem__(self, index):
        return self.get(index)


@pytest.fixture(autouse=True)
def load(tmp_path, monkeypatch):
    """Shows the package only the modules that a test loads, beginning with an empty train.py."""
    modules = {name: sys.modules[name] for name in ("torch", "gossipgrad")}
    monkeypatch.setattr(traits, "sys", types.SimpleNamespace(modules=modules))

    def load(file, text="", name=None, package=None):
        path = tmp_path / "project" / file
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(text.encode())
        modules[name or file] = types.SimpleNamespace(__file__=str(path), __package__=package)
        return traits.of_program()

    load("train.py", name="__main__")
    return load


def look(*get):
    return data_traits.of_dataset(Samples(*get), lambda: False)


def differing(one, other):
    return {name for name in one.keys() & other.keys() if one[name] != other[name]}


def opened(dataset=lambda job: Samples(), **hello):
    with Worker(**hello) as worker:
        model = torch.nn.Linear(8, 1)
        job = worker.join(model, torch.optim.SGD(model.parameters(), 0.1))
        next(job.loader(dataset(job)).epochs())
        return worker.plan


def test_open_has_traits_only_on_request():
    assert "traits" not in opened()
    first, joining = opened(traits=True), opened(traits=True, joins=True, rank=1, size=2, view=3)
    assert first["device"] == "cpu" and first["traits"].keys() == PROGRAM | {IMAGE, LABEL}
    assert first["traits"] == joining["traits"]


def test_an_edit_counts_but_not_line_endings_or_a_patch_version(load, monkeypatch):
    first = load("models/net.py", "a = 1\nb = 2\n")
    monkeypatch.setattr(torch, "__version__", ".".join([*torch.__version__.split(".")[:2], "99+cu121"]))
    assert load("models/net.py", "\ufeffa = 1\r\nb = 2") == first
    assert differing(first, load("models/net.py", "a = 2\nb = 2\n")) == {"models/net.py"}


def test_libraries_are_skipped(load):
    for file in ("venv/lib/site-packages/a.py", ".cache/b.py", "../c.py"):
        assert load(file).keys() == PROGRAM


@pytest.mark.parametrize("place", ["", "site-packages/"])
def test_a_package_as_the_script(load, place):
    load(f"{place}pkg/cli/__main__.py", name="__main__", package="pkg.cli")
    assert load(f"{place}pkg/net.py", name="pkg.net").keys() - PROGRAM == {"pkg/cli/__main__.py", "pkg/net.py"}


def test_many_modules_and_fields_fit(load):
    *_, first = (load(f"m{name}.py") for name in ("-" + "ü" * 100, "-\udcff", *range(10, 60)))
    assert len(opened(lambda _: Samples(lambda index: (index,) * 30), traits=True)["traits"]) == 64
    assert "train.py" in first and len(differing(first, edited := load("m59.py", "a = 1"))) == 1
    assert not differing(edited, load("a_logger_of_rank_0.py"))


@pytest.mark.parametrize("chance", [0.5, 0.05])
def test_other_labels_show_beside_a_random_flip(chance):
    def worker(seed, shift):
        draw = random.Random(seed).random
        return look(lambda index: (X[index].flip(0) if draw() < chance else X[index], (index + shift) % 10))

    first = worker(0, 0)
    assert all(differing(first, worker(seed, 1)) == {LABEL} for seed in range(1, 4))


def test_floats_may_differ_in_their_last_bit():
    first = look()
    assert look(lambda index: (X[index].nextafter(X[index] + 1), index % 10)) == first
    assert differing(first, look(lambda index: (X[index] / 255,))) == {IMAGE}
    assert differing(first, look(lambda index: (X[index].flip(0),))) == {IMAGE}


def test_machines_may_round_their_floats_differently():
    for seed in (20, 28, 29):  # Their summaries lie near the boundaries of a finer grid.
        exact, noise = torch.randn(2, 100, 8, generator=torch.Generator().manual_seed(seed))
        assert not differing(look(exact.__getitem__), look((exact + 2e-3 * noise).__getitem__))


def test_kinds_of_fields():
    kept = {"ids": [1, 2], "text": "a cat", "array": X.numpy()[::-1], "nan": float("nan"), "empty": []}
    skipped = {"file": "/data/a.png", "path": Path("a"), "object": object(), "device": X.to("meta")}
    assert look(lambda _: {**skipped, **kept}).keys() == {f"the training data ({key!r} of a sample)" for key in kept}


@pytest.mark.parametrize("name", ["rank", "seed", "is_writer"])
def test_data_may_depend_on_the_job(name):
    for dataset in (lambda job: [(0, getattr(job, name))], lambda job: Samples(lambda _: (0, getattr(job, name)))):
        assert (LABEL in opened(dataset, traits=True)["traits"]) == (name == "is_writer")


def test_data_may_depend_on_another_rank(load):
    for text in ("a = os.environ['RANK']", "read(dist.get_rank()).to(device)", "seed(state.process_index)"):
        load("data.py", text)
        assert not look()
    load("data.py", "print(dist.get_rank(), lora.rank); model.to(job.local_rank)  # RANK")
    assert look()


def test_a_stream_with_one_reader_is_not_read():
    class Stream(Samples, torch.utils.data.IterableDataset):
        __iter__ = None

    assert opened(lambda _: Stream(), traits=True)["traits"].keys() == PROGRAM


def test_looking_leaves_no_trace(tmp_path, capfd):
    reads, state, shared = [], torch.get_rng_state(), multiprocessing.Value("i")
    with open(__file__, "rb", buffering=0) as file:
        assert LABEL in look(lambda index: (torch.rand(1), index, reads.append(file.read(1)), os.write(2, b"read")))
        assert file.tell() == 0 and not reads and torch.get_rng_state().equal(state)
    assert not look(lambda _: (setattr(shared, "value", 1), 0)) and shared.value == 0
    assert not look(lambda _: (tmp_path / "cache").write_text("a")) and not (tmp_path / "cache").exists()
    assert capfd.readouterr() == ("", "")


def test_a_dataset_that_fails_or_hangs_has_no_traits(monkeypatch):
    monkeypatch.setattr(data_traits, "_SECONDS", 0.2)
    assert not any(map(look, (lambda _: 1 / 0, sys.exit, lambda _: os.abort(), lambda _: time.sleep(600))))


@pytest.mark.parametrize("asks", [True, False])
def test_a_ddp_program_describes_itself_once(asks):
    ours, theirs = socket.socketpair()
    with ours, theirs:
        link, worker = WorkerLink(ours, X.device, 60), SocketLink(theirs)
        for keys in ({"op": "hello", "version": VERSION, "traits": asks}, *[{"op": "ok"}] * 4):
            worker.send(keys)
        for _ in range(2):
            link.report({"op": "next"})
        link.end_reports(60)
        if asks:
            described = {"op": "describe", "version": VERSION, "device": "cpu", "traits": traits.of_program()}
            assert worker.receive().keys == described
        assert [worker.receive().keys["op"] for _ in range(2)] == ["next", "next"]
