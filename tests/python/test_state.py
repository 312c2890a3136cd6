# SPDX-License-Identifier: Apache-2.0
"""Checkpoints, and the state that a joining worker gets."""

import json
from collections import Counter, OrderedDict

import pytest
import torch
from fake_worker import Group, Worker
from torch import nn
from torch.optim import lr_scheduler

import gossipgrad
from gossipgrad import Error
from gossipgrad._base import safetensors

X = torch.linspace(-1, 1, 96).view(2, 3, 4, 4).sin()


def make(kind=torch.optim.AdamW, width=4, **options):
    torch.manual_seed(0)
    model = nn.Sequential(nn.Conv2d(3, width, 2), nn.BatchNorm2d(width)).to(memory_format=torch.channels_last)
    optimizer = kind(model.parameters(), 0.01, **options)
    return model, optimizer, lr_scheduler.MultiStepLR(optimizer, [1, 4]), torch.amp.GradScaler("cpu", growth_interval=2)


def train(worker, model, optimizer, scheduler, scaler):
    with worker:
        job = worker.join(model, optimizer)
        job.track(scheduler, scaler)
        for _ in job.steps(6, epochs=1):
            optimizer.zero_grad()
            scaler.scale(model(X).exp().mean()).backward()
            scaler.step(optimizer)
            scaler.update()
            scheduler.step()
    return model.state_dict(), optimizer.state_dict()["state"], scheduler.get_last_lr(), scaler.get_scale()


def checkpoint(**options):
    files = {}
    worker = Worker(on={3: lambda w: files.update({what: w.get_state(what) for what in ("model", "extra")})})
    return train(worker, *make(**options)), files


@pytest.mark.parametrize("options", [{}, {"fused": True}, {"kind": torch.optim.SGD, "momentum": 0.9}])
def test_a_resumed_worker_continues_bit_for_bit(options):
    expected, files = checkpoint(**options)

    def resume(worker):
        assert [worker.set_state(what, file) for what, file in files.items()] == [None, None]

    torch.testing.assert_close(train(Worker(start=(0, 3), on={3: resume}), *make(**options)), expected, rtol=0, atol=0)


@pytest.mark.parametrize("saved_type", [torch.bfloat16, torch.float32])
def test_state_is_loaded_into_what_the_script_holds_and_keeps_its_type(saved_type):
    def run(dtype, value, action):
        model = nn.Linear(1, 1, dtype=dtype)
        optimizer = torch.optim.SGD(model.parameters(), value)
        group, state = optimizer.param_groups[0], optimizer.state[model.bias]
        master = state["master"] = torch.tensor([value])
        with Worker(on={0: action}) as worker:
            list(worker.join(model, optimizer).steps(1))
        assert optimizer.param_groups[0] is group and optimizer.state[model.bias] is state
        return group["lr"], state["master"].item(), state["master"] is master

    files, fine = [], 1 + 2**-12
    run(saved_type, fine, lambda worker: files.append(worker.get_state("extra")))
    loaded = run(torch.bfloat16, 0.5, lambda worker: worker.set_state("extra", files[0]))
    # State follows a model that the script has converted since.
    assert loaded == ((fine, fine, True) if saved_type is torch.bfloat16 else (fine, 1, False))


def test_an_optimizers_other_iterate_moves_with_the_mixing_and_its_moments_do_not():
    torch.manual_seed(0)
    model = nn.Linear(8, 8, bias=False)
    optimizer = torch.optim.SGD(model.parameters())
    first = model.weight.detach().clone()
    state = optimizer.state[model.weight] = {"slow": first + 0.01, "moment": first / 10}
    with Worker(on={2: lambda w: w.weights.add_(1), "average": lambda w: w.weights.add_(5)}, group=Group(1)) as worker:
        job = worker.join(model, optimizer)
        for step in job.steps(4):
            if step == 1:
                with job.averaged():
                    pass
    torch.testing.assert_close(state, {"slow": first + 6.01, "moment": first / 10})


def test_a_check_changes_nothing():
    expected, files = checkpoint()

    def check(worker):
        assert [worker.set_state(what, file, check=True) for what, file in files.items()] == [None, None]

    torch.testing.assert_close(train(Worker(on={1: check}), *make()), expected, rtol=0, atol=0)


@pytest.mark.parametrize(
    ("options", "what", "length", "cause"),
    [
        ({"width": 5}, "model", None, "0.weight is [5, 3, 2, 2] here, but [4, 3, 2, 2] was saved"),
        ({"width": 5}, "extra", None, "0.weight [5, 3, 2, 2] in group 0 where the saved one has 0.weight [4, 3, 2, 2]"),
        ({"kind": torch.optim.SGD}, "extra", None, "'SGD'], but the state of"),
        ({}, "model", 20, "cut off"),
        ({}, "extra", -1, "corrupt"),
    ],
)
def test_state_that_does_not_fit_is_refused(options, what, length, cause):
    file, messages = checkpoint()[1][what][:length], []
    train(Worker(on={0: lambda w: messages.append(w.set_state(what, file))}), *make(**options))
    assert cause in messages[0]


def test_what_cannot_be_stored_fails_at_the_start():
    model, optimizer, scheduler, _ = make()
    scheduler.rule = {"decay": lambda: 1}
    job = gossipgrad.join(model, optimizer)
    job.track(scheduler)
    with pytest.raises(Error, match=r"MultiStepLR\['rule'\]\['decay'\] is a function"):
        next(job.steps(1))


def test_nested_state_survives():
    plain = {
        1: (0.9, None, [True, "inf", float("inf"), 2**70]),
        (1, "a"): Counter({3: 2}),
        "o": OrderedDict(b=b"\0", s={1}, size=torch.Size([2]), dtype=torch.bfloat16, nan=float("nan")),
    }
    special = [
        torch.eye(2).to_sparse(),
        torch.ones(2, dtype=torch.complex128).conj(),
        torch.tensor(3),
        torch.ones(0, 2),
    ]
    tensors = {}
    text = json.dumps(safetensors.pack([plain, special], "state", tensors), allow_nan=False)
    loaded, metadata = safetensors.load(safetensors.dump(tensors, {"state": text}))
    back = safetensors.unpack(json.loads(metadata["state"]), lambda name, _: loaded[name])
    assert repr(back[0]) == repr(plain)
    torch.testing.assert_close(back[1], special)


def test_all_types_survive():
    tensors = {code: torch.ones(3, 5).tril().to(dtype).t() for dtype, code in safetensors.DTYPES.items()}
    loaded, _ = safetensors.load(safetensors.dump(tensors))
    assert {k: (t.dtype, t.tolist()) for k, t in loaded.items()} == {
        k: (t.dtype, t.tolist()) for k, t in tensors.items()
    }


def test_files_are_those_of_the_safetensors_library():
    library = pytest.importorskip("safetensors.torch", reason="the safetensors package is not installed")
    tensors = {"a": torch.ones(3, dtype=torch.bool), "b": torch.rand(2, 3).bfloat16(), "c": torch.tensor(7)}
    torch.testing.assert_close(library.load(bytes(safetensors.dump(tensors))), tensors)
    torch.testing.assert_close(safetensors.load(bytearray(library.save(tensors)))[0], tensors)
