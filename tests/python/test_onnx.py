# SPDX-License-Identifier: Apache-2.0
"""export_onnx, and that the programs in GOSSIPGRAD_BIN train its files as PyTorch trains the models."""

import copy
import json
import os
import subprocess
import sys
from pathlib import Path

import numpy
import onnx
import pytest
import safetensors.torch
import torch
from torch import nn
from torch.nn import functional

from gossipgrad import _onnx, export_onnx

SAMPLES, CLASSES, STEPS, RATE, DECAY = 12, 3, 4, 0.05, 0.1
SCRIPT_JOBS = "a script job trains any PyTorch model (docs/pytorch.md)"


class Net(nn.Module):
    """Named modules, parameters and buffers, with `run(self, x)` as the forward pass."""

    def __init__(self, run, **parts):
        super().__init__()
        self.run = run
        for name, part in parts.items():
            if isinstance(part, (nn.Module, nn.Parameter)):
                setattr(self, name, part)
            else:
                self.register_buffer(name, part)

    def forward(self, x):
        return self.run(self, x)


def images():
    return torch.randn(SAMPLES, 3, 4, 4)


def tokens():
    return torch.arange(SAMPLES * 5).remainder(7)[torch.randperm(SAMPLES * 5)].view(SAMPLES, 5)


def convolutional(*middle):
    model = nn.Sequential(nn.Conv2d(3, 3, 3, bias=False), *middle, nn.Tanh(), nn.Flatten(), nn.Linear(12, CLASSES))
    for _ in range(3):  # statistics as after some training
        model(images() + 1)
    return model


def batch_norm():
    return convolutional(nn.BatchNorm2d(3), nn.BatchNorm2d(3, affine=False)), images()


def eval_batch_norm():
    model = convolutional(nn.BatchNorm2d(3))
    model[1].eval()
    return model, images()


def frozen():
    model = convolutional(nn.BatchNorm2d(3), nn.Conv2d(3, 3, 1), nn.LayerNorm(2), nn.Linear(2, 2), nn.PReLU())
    for part in (model[1], model[2].weight, model[3], model[4], model[5], model[-1].bias):
        part.requires_grad_(False)
    return model, images()


def without_gradient():
    def run(m, x):
        with torch.no_grad():
            x = m.backbone(x.flatten(1))
        return m.fc(x)

    return Net(run, backbone=nn.Linear(48, 4), unused=nn.Linear(2, 2), fc=nn.Linear(4, CLASSES)), images()


def buffers():
    def run(m, x):
        return m.fc(functional.conv2d((x - m.mean) * m.scale, m.filters).flatten(1) @ m.projection) * m.temperature

    return Net(run, mean=torch.randn(3, 1, 1), scale=torch.tensor(0.5), filters=torch.randn(1, 3, 3, 3),
               projection=torch.randn(4, 4), ids=torch.arange(3), mask=torch.tensor([True, False]),
               temperature=nn.Parameter(torch.tensor(0.7)), fc=nn.Linear(4, CLASSES)), images()


def padding():
    def run(m, x):
        return m.fc(m.embedding(x).mean(1))

    model = Net(run, embedding=nn.Embedding(7, 4, padding_idx=-2), fc=nn.Linear(4, CLASSES))
    nn.init.normal_(model.embedding.weight)
    return model, tokens()


def tied_embedding():
    def run(m, x):
        return m.fc(m.head(m.embedding(x).tanh()).mean(1))

    model = Net(run, embedding=nn.Embedding(7, 4, padding_idx=0), head=nn.Linear(4, 7), fc=nn.Linear(7, CLASSES))
    model.head.weight = model.embedding.weight
    return model, tokens()


def tied_transposed():
    def run(m, x):
        return m.fc(functional.linear(m.encoder(x.flatten(1)).tanh(), m.encoder.weight.t()) + m.encoder.weight[0])

    return Net(run, encoder=nn.Linear(48, 4), fc=nn.Linear(48, CLASSES)), images()


def repeated_block():
    block = nn.Sequential(nn.Conv2d(3, 3, 3, padding=1), nn.Tanh(), nn.BatchNorm2d(3))
    return convolutional(block, block, block), images()


def equal_but_not_tied():
    layer = nn.Linear(2, 2)
    return convolutional(layer, nn.Tanh(), copy.deepcopy(layer)), images()


def frozen_transformer():
    def run(m, x):
        return m.fc(m.second(m.first(m.embedding(x))).mean(1))

    first, second = (nn.TransformerEncoderLayer(4, 2, 8, dropout=0.0, batch_first=True) for _ in range(2))
    return Net(run, embedding=nn.Embedding(7, 4).requires_grad_(False), first=first.requires_grad_(False).eval(),
               second=second, fc=nn.Linear(4, CLASSES)), tokens()


@pytest.fixture(autouse=True)
def seed():
    torch.manual_seed(1)


def exported(model, example, directory):
    export_onnx(model, example, directory / "net.onnx")
    file = onnx.load(directory / "net.onnx")
    return file, json.loads({entry.key: entry.value for entry in file.metadata_props}["gossipgrad.training"])


def ggctl(*words):
    program = Path(os.environ["GOSSIPGRAD_BIN"]) / "ggctl"
    return subprocess.run([program, *words], capture_output=True, text=True, timeout=120, check=False)


def train(directory, x, y, workers):
    """Trains net.onnx on the whole set in each step, so that the order of the samples does not matter."""
    (directory / "data").mkdir()
    for split, inputs in (("train", x), ("test", x.flip(-1))):  # A job refuses copies of training samples.
        numpy.save(directory / "data" / f"x_{split}.npy", inputs.float().numpy())
        numpy.save(directory / "data" / f"y_{split}.npy", y.numpy())
    spec = {
        "model": {"file": "net.onnx", "output": "trained.safetensors"},
        "data": {"format": "npy", "path": str(directory / "data")},
        "train": {"epochs": STEPS, "batch_size": SAMPLES // workers},
        "optimizer": {"name": "sgd-pytorch", "momentum": 0.9, "weight_decay": DECAY},
        "learning_rate": {"base": RATE, "policy": "constant", "scaling": "none"},
        "exchange": {"algorithm": "allreduce"},
    }
    job = {"apiVersion": "gossipgrad.dev/v1", "kind": "TrainingJob", "metadata": {"name": "onnx"}, "spec": spec}
    file = directory / "job.yaml"
    file.write_text(json.dumps(job))
    done = ggctl("local", "run", "-f", file, "--workers", str(workers), "--log-dir", directory / "logs")
    assert done.returncode == 0, done.stdout + done.stderr
    for remedy in ("export again", "rate_factors"):  # of the guesses that the record replaces
        assert remedy not in done.stdout + done.stderr
    return safetensors.torch.load_file(directory / "trained.safetensors")


@pytest.mark.parametrize(("make", "workers"), [
    (batch_norm, 1), (eval_batch_norm, 1), (frozen, 1), (without_gradient, 1), (buffers, 1), (padding, 1),
    (tied_embedding, 1), (tied_transposed, 1), (repeated_block, 1), (equal_but_not_tied, 1), (frozen_transformer, 1),
    (tied_embedding, 2), (frozen_transformer, 2),
])
def test_engine_trains_as_pytorch(make, workers, tmp_path):
    model, x = make()
    y = torch.arange(SAMPLES) % CLASSES
    export_onnx(model, x[:1], tmp_path / "net.onnx")
    trained = train(tmp_path, x, y, workers)

    before = copy.deepcopy(model.state_dict())
    optimizer = torch.optim.SGD(model.parameters(), RATE, momentum=0.9, weight_decay=DECAY)
    for _ in range(STEPS):
        optimizer.zero_grad()
        functional.cross_entropy(model(x), y).backward()
        optimizer.step()
    for name, wanted in model.state_dict().items():
        if name.endswith("num_batches_tracked"):
            continue
        tolerance = 0 if torch.equal(wanted, before[name]) else 2e-5
        torch.testing.assert_close(trained[name], wanted.float(), rtol=tolerance, atol=tolerance,
                                   msg=lambda text, name=name: f"{name}: {text}")
    make()[0].load_state_dict(trained, strict=True)


def test_engine_points_to_script_jobs_once(tmp_path):
    export_onnx(nn.Sequential(nn.ConvTranspose2d(3, 1, 2), nn.Flatten()), images(), tmp_path / "net.onnx")
    done = ggctl("model", "inspect", tmp_path / "net.onnx")
    assert done.returncode != 0
    assert "ConvTranspose" in done.stderr
    assert done.stderr.count("docs/pytorch.md") == 1


@pytest.mark.parametrize("dynamo", [False, True])
@pytest.mark.parametrize("row", [None, 0, 6])
def test_plain_export_notes_a_padding_row(row, dynamo, tmp_path):
    def notes():
        done = ggctl("model", "inspect", tmp_path / "net.onnx", "-o", "json")
        return [note for note in json.loads(done.stdout)["notes"] if "padding" in note]

    model = Net(lambda m, x: m.fc(m.table(x).mean(1)), table=nn.Embedding(7, 4, row), fc=nn.Linear(4, CLASSES))
    torch.onnx.export(model, (tokens(),), tmp_path / "net.onnx", dynamo=dynamo)
    assert [f": row {row} of table.weight." in note for note in notes()] == ([] if row is None else [True])
    assert exported(model, tokens(), tmp_path)[1]["padding_rows"].get("table.weight") == row
    assert notes() == []


def test_record(tmp_path):
    model, x = tied_embedding()
    model.fc.bias.requires_grad_(False)
    model.register_buffer("mean", torch.zeros(2))
    file, record = exported(model, x, tmp_path)
    onnx.checker.check_model(file)
    assert record == {
        "version": 1, "parameters": ["embedding.weight", "head.bias", "fc.weight"], "frozen": ["fc.bias"],
        "buffers": ["mean"], "tied": {"head.weight": "embedding.weight"}, "padding_rows": {"embedding.weight": 0},
        "eval_batch_norms": [],
    }
    assert [(i.name, i.type.tensor_type.shape.dim[0].dim_param) for i in file.graph.input] == [("input", "batch")]


@pytest.mark.parametrize("all_eval", [False, True])
def test_modes_are_kept_and_the_model_is_left_as_it_was(all_eval, tmp_path, recwarn):
    model = convolutional(nn.BatchNorm2d(3), nn.BatchNorm2d(3), nn.Dropout(0.25)).double()
    (model if all_eval else model[2]).eval()
    example = images().double()
    state, modes = copy.deepcopy(model.state_dict()), [module.training for module in model.modules()]
    generator = torch.get_rng_state()
    with torch.no_grad():
        file, record = exported(model, example, tmp_path)

    assert record["eval_batch_norms"] == ([] if all_eval else ["2.running_mean"])
    operators = [node.op_type for node in file.graph.node]
    assert (operators.count("BatchNormalization"), operators.count("Dropout")) == (2, 1)
    for tensor in file.graph.initializer:
        assert numpy.array_equal(onnx.numpy_helper.to_array(tensor), state[tensor.name].float().numpy())
    torch.testing.assert_close(model.state_dict(), state, rtol=0, atol=0)
    assert [module.training for module in model.modules()] == modes
    assert all(parameter.grad is None for parameter in model.parameters())
    assert torch.equal(torch.get_rng_state(), generator)
    assert [path.name for path in tmp_path.iterdir()] == ["net.onnx"]
    assert [str(w.message) for w in recwarn if w.category is UserWarning] == []


def test_large_weights_go_beside_the_file(tmp_path, monkeypatch):
    monkeypatch.setattr(_onnx, "_MAX_INLINE_BYTES", 1000)
    model = nn.Linear(100, 10, bias=False)
    for _ in range(2):
        file, _ = exported(model, torch.zeros(2, 100), tmp_path)
    assert (tmp_path / "net.onnx.data").stat().st_size == 4000
    assert numpy.array_equal(onnx.numpy_helper.to_array(file.graph.initializer[0]), model.weight.detach().numpy())


def same_memory():
    model = nn.Sequential(nn.Linear(4, 4), nn.Linear(4, 4))
    model[1].weight.data = model[0].weight.data
    return model, images()


def two_padding_rows():
    def run(m, x):
        return functional.embedding(x, m.table, 0) + functional.embedding(x, m.table)

    return Net(run, table=nn.Parameter(torch.randn(7, 2))), tokens()


@pytest.mark.parametrize(("make", "words"), [
    (lambda: (nn.Embedding(7, 2, max_norm=1), tokens()), "weight has max_norm"),
    (lambda: (nn.BatchNorm2d(3, track_running_stats=False), images()), "track_running_stats=False"),
    (lambda: (convolutional(nn.BatchNorm2d(3, momentum=None)), images()), "1 has momentum=None"),
    (lambda: (Net(lambda m, x: m.fc(x) * m.calls.add_(1), calls=torch.zeros(()), fc=nn.Linear(4, 2)), images()),
     "changes calls"),
    (lambda: (Net(lambda m, x: m.fc(x).lgamma(), fc=nn.Linear(4, 2)), images()), "aten::lgamma"),
    (same_memory, "0.weight and 1.weight"),
    (two_padding_rows, "differ in their padding_idx"),
])
def test_what_onnx_would_lose_is_refused(make, words, tmp_path):
    with pytest.raises(ValueError, match=words) as refusal:
        export_onnx(*make(), tmp_path / "net.onnx")
    assert str(refusal.value).endswith(SCRIPT_JOBS)
    assert list(tmp_path.iterdir()) == []


def test_a_lost_detach_is_warned_of(tmp_path):
    model = Net(lambda m, x: m.fc(x) * m.fc(x).detach(), fc=nn.Linear(4, 2))
    with pytest.warns(UserWarning, match=r"detach.*fc\.bias"):
        export_onnx(model, images(), tmp_path / "net.onnx")


def test_wrong_arguments(tmp_path, monkeypatch):
    model, x, path = nn.Linear(4, 2), images(), tmp_path / "net.onnx"
    with pytest.raises(TypeError, match="example is a tuple"):
        export_onnx(model, (x, x), path)
    with pytest.raises(ValueError, match="pass a batch"):
        export_onnx(model, torch.zeros(4), path)
    with pytest.raises(FileNotFoundError, match="no directory"):
        export_onnx(model, x, tmp_path / "missing" / "net.onnx")
    with pytest.raises(ValueError, match="nothing to train"):
        export_onnx(model.requires_grad_(False), x, path)
    monkeypatch.setitem(sys.modules, "onnx", None)
    with pytest.raises(ImportError, match="pip install onnx"):
        export_onnx(model, x, path)
