# SPDX-License-Identifier: Apache-2.0
"""Exports a model for the built-in engine, with a record of how PyTorch trains it (docs/formats/onnx.md)."""

from __future__ import annotations

import copy
import importlib
import inspect
import json
import os
import tempfile
import warnings
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

import torch
from torch.nn import functional
from torch.overrides import TorchFunctionMode

from ._base.errors import ScriptWarning

_RECORD_KEY = "gossipgrad.training"
_RECORD_VERSION = 1
# A protocol buffer holds 2 GiB; the rest is for the graph.
_MAX_INLINE_BYTES = 1900 << 20
_SCRIPT_JOBS = "a script job trains any PyTorch model (docs/pytorch.md)"


def export_onnx(model: torch.nn.Module, example: torch.Tensor, path: str | os.PathLike[str]) -> None:
    """Writes `model` to an ONNX file that the built-in engine trains as PyTorch would.

    The file records frozen parameters, buffers, tied weights and padding rows. The model and the random generators are
    left as they were. `ggctl model inspect` says whether the engine has all of its operators.

    Args:
        model: Its layers keep their modes, so call this where your training loop would start. A model that is entirely
            in eval mode is exported as after `model.train()`.
        example: One input batch, of any size.
        path: Of the file. A model of about 2 GB or more keeps its tensors in `PATH.data`.

    Raises:
        ImportError: The `onnx` package is missing.
        TypeError: `example` is no tensor.
        ValueError: `example` is no batch, or ONNX cannot describe the model.
        FileNotFoundError: The directory of `path` does not exist.
    """
    try:
        onnx = importlib.import_module("onnx")
    except ImportError as error:
        raise ImportError("gossipgrad.export_onnx needs the onnx package: run `pip install onnx`") from error
    if not isinstance(example, torch.Tensor):
        raise TypeError(f"example is a {type(example).__name__}, but the built-in engine feeds a model one tensor; "
                        f"{_SCRIPT_JOBS}")
    if example.dim() < 2 or len(example) == 0:
        raise ValueError(f"example has shape {tuple(example.shape)}: pass a batch, with the samples in dimension 0")
    if not (target := Path(path)).parent.is_dir():
        raise FileNotFoundError(f"cannot write {target}: there is no directory {target.parent}")
    _check_no_shared_memory(model)

    # Running the model changes its statistics, and whatever else it keeps.
    clone = copy.deepcopy(model).cpu().float()
    if not any(module.training for module in clone.modules()):
        clone.train()
    batch = _for_engine(example)
    # With one sample, batch normalisation fails and squeeze() drops the batch.
    batch = torch.cat([batch, batch]) if len(batch) == 1 else batch.clone()

    with tempfile.TemporaryDirectory(dir=target.parent, prefix=".export-") as scratch:
        traced = os.path.join(scratch, "traced.onnx")
        with torch.random.fork_rng(devices=[]), torch.enable_grad():
            record = _observe(model, clone, batch)
            _trace(clone, batch, traced)
        file = onnx.load(traced, load_external_data=False)
        size = _store_state(onnx, file.graph, model, record)
        onnx.load_external_data_for_model(file, scratch)  # large constants of the tracer's
        record["eval_batch_norms"] = sorted({
            node.input[3] for node in file.graph.node if node.op_type == "BatchNormalization" and len(node.output) == 1
        })
        file.metadata_props.add(key=_RECORD_KEY, value=json.dumps(record))
        done = Path(tempfile.mkdtemp(dir=scratch))
        data = f"{target.name}.data"
        onnx.save(file, str(done / target.name), format="protobuf", save_as_external_data=size > _MAX_INLINE_BYTES,
                  location=data)
        if (done / data).exists():
            os.replace(done / data, target.parent / data)
        os.replace(done / target.name, target)


def _for_engine(tensor: torch.Tensor) -> torch.Tensor:
    return tensor.detach().to("cpu", torch.float32 if tensor.is_floating_point() else None)


def _unsupported(what: str) -> ValueError:
    return ValueError(f"cannot export the model for the built-in engine: {what}; {_SCRIPT_JOBS}")


def _check_no_shared_memory(model: torch.nn.Module) -> None:
    owners: dict[tuple[torch.device, int], str] = {}
    for name, parameter in model.named_parameters():
        owner = owners.setdefault((parameter.device, parameter.data_ptr()), name)
        if owner != name and parameter.data_ptr() != 0:
            raise _unsupported(f"{owner} and {name} are two parameters in the same memory: to tie weights, assign the "
                               "parameter itself, not its data")


def _tensors(value: object) -> Iterator[torch.Tensor]:
    if isinstance(value, torch.Tensor):
        yield value
    elif isinstance(value, (Mapping, list, tuple)):
        for item in value.values() if isinstance(value, Mapping) else value:
            yield from _tensors(item)


def _leaves(tensors: Iterable[torch.Tensor]) -> set[int]:
    """The ids of the parameters that a gradient of `tensors` reaches."""
    pending: list[Any] = [torch.autograd.graph.get_gradient_edge(t).node for t in tensors if t.requires_grad]
    seen = set()
    while pending:
        node = pending.pop()
        if node is not None and node not in seen:
            seen.add(node)
            pending.extend(following for following, _ in node.next_functions)
    return {id(node.variable) for node in seen if hasattr(node, "variable")}


class _Observer(TorchFunctionMode):
    """Sees in one forward pass what the ONNX operators leave out. Tensors are known by id."""

    def __init__(self, names: Mapping[int, str]) -> None:
        super().__init__()
        self.names = names
        self.padding_rows: dict[int, int | None] = {}
        self.statistics: set[int] = set()  # that batch normalisation updates
        self.cut: list[torch.Tensor] = []  # where a gradient stops

    def __torch_function__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs = kwargs or {}
        if func is functional.embedding:
            self._embedding(inspect.signature(func).bind(*args, **kwargs).arguments)
        elif func is functional.batch_norm:
            self._batch_norm(inspect.signature(func).bind(*args, **kwargs).arguments)
        result = func(*args, **kwargs)
        stops = func in (torch.detach, torch.Tensor.detach) or not torch.is_grad_enabled()
        if stops and any(t.is_floating_point() for t in _tensors(result)):
            self.cut.extend(t for t in _tensors([args, kwargs]) if t.requires_grad)
        return result

    def _embedding(self, call: Mapping[str, Any]) -> None:
        table, row = call["weight"], call.get("padding_idx")
        name = self.names.get(id(table), "a computed table")
        if call.get("max_norm") is not None or call.get("scale_grad_by_freq"):
            raise _unsupported(f"the embedding of {name} has max_norm or scale_grad_by_freq")
        row = None if row is None else row % len(table)
        if not table.requires_grad or (row is None and id(table) not in self.names):
            return
        if id(table) not in self.names:
            raise _unsupported(f"the embedding of {name} has a padding_idx")
        if self.padding_rows.setdefault(id(table), row) != row:
            raise _unsupported(f"the embeddings of {name} differ in their padding_idx")

    def _batch_norm(self, call: Mapping[str, Any]) -> None:
        if call["running_mean"] is None:
            raise _unsupported("a batch normalisation has track_running_stats=False")
        self.statistics.update((id(call["running_mean"]), id(call["running_var"])))


def _observe(model: torch.nn.Module, clone: torch.nn.Module, batch: torch.Tensor) -> dict[str, Any]:
    """Runs `clone`, a fresh copy of `model`, and returns the record of its tensors."""
    for name, module in clone.named_modules():
        if module.training and getattr(module, "track_running_stats", False) and module.momentum is None:
            raise _unsupported(f"{name} has momentum=None")
    # load_state_dict does not miss the counters, and the engine does not keep them.
    state = {name: tensor for name, tensor in clone.state_dict(keep_vars=True).items()
             if isinstance(tensor, torch.Tensor) and not name.endswith("num_batches_tracked")}
    names: dict[int, str] = {}
    for name, tensor in state.items():
        names.setdefault(id(tensor), name)  # the tracer also takes the first

    with _Observer(names) as seen:
        outputs = clone(batch.clone())
    _check_unchanged(model, clone, seen.statistics)
    # An optimizer skips a parameter without a gradient, weight decay included.
    trained = _leaves(_tensors(outputs)) & names.keys()
    if not trained:
        raise ValueError("no parameter of the model gets a gradient from its output, so there is nothing to train")
    if partly := trained & _leaves(seen.cut):
        warnings.warn(f"the model uses detach(), no_grad() or its own autograd function behind "
                      f"{min(names[key] for key in partly)}. ONNX loses that: the built-in engine differentiates "
                      f"the whole forward pass; {_SCRIPT_JOBS}", ScriptWarning, stacklevel=3)
    parameters = {id(parameter) for parameter in clone.parameters()}
    return {
        "version": _RECORD_VERSION,
        "parameters": [name for key, name in names.items() if key in trained],
        "frozen": [name for key, name in names.items() if key not in trained and key in parameters],
        "buffers": [name for key, name in names.items() if key not in trained and key not in parameters],
        "tied": {name: names[id(tensor)] for name, tensor in state.items() if names[id(tensor)] != name},
        "padding_rows": {names[key]: row for key, row in seen.padding_rows.items() if row is not None},
    }


def _check_unchanged(model: torch.nn.Module, clone: torch.nn.Module, statistics: set[int]) -> None:
    """The engine would keep constant what the forward pass has changed."""
    before = dict([*model.named_parameters(), *model.named_buffers()])
    for name, now in [*clone.named_parameters(), *clone.named_buffers()]:
        if name not in before or id(now) in statistics or name.endswith("num_batches_tracked"):
            continue
        was = before[name].to(now)
        if was.shape != now.shape or not torch.allclose(was, now, rtol=0, atol=0, equal_nan=True):
            raise _unsupported(f"its forward pass changes {name}")


def _trace(clone: torch.nn.Module, batch: torch.Tensor, path: str) -> None:
    # The newer exporter folds batch normalisation and merges equal weights. Old releases have only the tracer.
    options: dict[str, Any] = {"dynamo": False} if "dynamo" in inspect.signature(torch.onnx.export).parameters else {}
    # Frozen transformer layers would run as one fused operator, which ONNX lacks.
    fast_path = torch.backends.mha.get_fastpath_enabled()
    torch.backends.mha.set_fastpath_enabled(False)
    try:
        with warnings.catch_warnings():
            # About options that the caller did not choose, and losses that the record makes up for.
            warnings.simplefilter("ignore", DeprecationWarning)
            for words in ("padding_idx", "num_batches_tracked", "ONNX export mode is set", "`training` to something"):
                warnings.filterwarnings("ignore", f".*{words}")
            # Checks of shapes in torch's own layers. Those of the model's code may matter.
            warnings.filterwarnings("ignore", "Converting a tensor to a Python", module=r"torch\.nn\.")
            # As inputs, initializers with equal values stay apart.
            torch.onnx.export(clone, (batch,), path, training=torch.onnx.TrainingMode.PRESERVE, opset_version=17,
                              do_constant_folding=False, keep_initializers_as_inputs=True, input_names=["input"],
                              dynamic_axes={"input": {0: "batch"}}, **options)
    except RuntimeError as error:
        reason = str(error).strip().partition("\n")[0][:300]
        raise _unsupported(f"torch.onnx.export failed ({reason})") from error
    finally:
        torch.backends.mha.set_fastpath_enabled(fast_path)


def _store_state(onnx: Any, graph: Any, model: torch.nn.Module, record: Mapping[str, Any]) -> int:
    """Replaces the initializers with all recorded tensors, also unused ones, and returns their bytes."""
    names = [*record["parameters"], *record["frozen"], *record["buffers"]]
    read = {name for node in graph.node for name in node.input}
    if unknown := (read & {tensor.name for tensor in graph.initializer}).difference(names):
        raise _unsupported(f"its forward pass reads {min(unknown)}, which the engine does not keep")
    del graph.initializer[:]
    del graph.input[1:]
    state, size = model.state_dict(), 0
    for name in names:
        values = _for_engine(state[name]).numpy()
        graph.initializer.append(onnx.numpy_helper.from_array(values, name))
        size += values.nbytes
    return size
