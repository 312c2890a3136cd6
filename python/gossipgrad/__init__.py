# SPDX-License-Identifier: Apache-2.0
"""Train a PyTorch script on a GossipGraD cluster. The manual is docs/pytorch.md.

job = gossipgrad.join(model, optimizer)
loader = job.loader(dataset, batch_size=32, epochs=3)
for epoch in job.epochs():
    for batch in loader:
        ...
job.finish()
"""

from __future__ import annotations

import importlib.util
import os
from typing import TYPE_CHECKING, Any

if importlib.util.find_spec("torch") is None:
    _ADVICE = "gossipgrad needs PyTorch 2.4 or newer: run `pip install torch`, or see https://pytorch.org/get-started"
    raise ModuleNotFoundError(_ADVICE, name="torch")

import torch  # noqa: F401 (first, since with GOSSIPGRAD_DDP it imports parts of this package)

from . import _strategy_names
from ._adapter import early
from ._base import made
from ._base.device import local_rank, select_device
from ._base.errors import Error, JobError, LaunchError, ScriptWarning, StateError, UsageError, VersionError
from ._data.loader import Loader
from ._data.streams import Shards
from ._job import Job, join
from ._launch import store_address

if TYPE_CHECKING:
    from . import optim
    from ._onnx import export_onnx

__version__ = "0.7.0"
__all__ = ["Error", "Job", "Loader", "Shards", "export_onnx", "join", "local_rank", "optim", "select_device"]
__all__ += ["JobError", "LaunchError", "ScriptWarning", "StateError", "UsageError", "VersionError"]

_strategy_names.register()
early.watch()
if "GOSSIPGRAD_LINK" in os.environ:
    store_address.confine()
if not os.environ.get("GOSSIPGRAD_DDP"):  # An unchanged DDP program keeps its own state.
    made.watch()


def __getattr__(name: str) -> Any:
    if name == "export_onnx":
        return importlib.import_module("._onnx", __name__).export_onnx
    if name in ("accelerate", "lightning", "optim", "transformers"):
        return importlib.import_module(f".{name}", __name__)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
