# SPDX-License-Identifier: Apache-2.0
"""sign_launches.py fused|unfused STEPS: counts what a job adds to each step of Llama 3.2 1B on a GPU. Prints JSON.

The script joins a stand-in for the worker, and runs all of the package's code. Its tensors are real, but operations on
large ones are only counted, so their memory is never touched.
"""

import collections
import contextlib
import json
import math
import os
import sys
import types
from concurrent.futures import Future
from pathlib import Path

import torch
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves, tree_map_only

from gossipgrad._base import staging
from gossipgrad._exchange import sign_self_test

sys.path.append(str(Path(__file__).parents[1]))
from fake_worker import Worker

LAYER = [*2 * [(2048,), (2048, 2048), (512, 2048)], *3 * [(8192, 2048)]]
SHAPES = [(128256, 2048), (2048,), *16 * LAYER]
MAX_COMPUTED = 1 << 16  # values
counts = collections.Counter()


def wait(*_):
    counts["waits"] += 1


def foreach_launches(arguments):
    """Follows ATen's MultiTensorApply.cuh: a launch takes 320 chunks of 65,536 values, from 48 tensors or more."""
    lists = [each for each in arguments if isinstance(each, list) and torch.is_tensor(each[0])]
    if any(len({tensor.dtype for tensor in tensors}) > 1 for tensors in lists):
        return len(lists[0])
    return math.ceil(sum(math.ceil(each.numel() / 65536) for each in lists[0]) / 320) + len(lists[0]) // 48


class Count(TorchDispatchMode):
    def __torch_dispatch__(self, function, _, args=(), kwargs=None):
        name = function.overloadpacket.__name__
        kwargs = kwargs or {}
        if function.is_view or "empty" in name:
            return function(*args, **kwargs)
        counts["launches"] += foreach_launches(args) if name.startswith("_foreach") else 1
        counts["waits"] += name in ("_local_scalar_dense", "equal", "nonzero")
        if name == "zeros" and math.prod(args[0]) > MAX_COMPUTED:
            return torch.empty(*args, **kwargs)
        if all(each.numel() <= MAX_COMPUTED for each in tree_leaves(args) if torch.is_tensor(each)):
            return function(*args, **kwargs)
        if name == "equal":
            return False
        if function._schema.is_mutable:
            return kwargs.get("out", args[0]) if function._schema.returns else None
        kwargs.pop("device", None)
        result = function(*tree_map_only(torch.Tensor, lambda each: each.to("meta"), args), **kwargs)
        return tree_map_only(torch.Tensor, allocate, result)


def allocate(meta):
    return (torch.ones_like if meta.numel() <= MAX_COMPUTED else torch.empty_like)(meta, device="cpu")


def pretend_cuda():
    idle = types.SimpleNamespace(synchronize=wait, record=id, wait_event=id, query=lambda: True)
    staging.device_type = lambda _: "cuda"
    torch.cuda.Stream = torch.cuda.Event = torch.cuda.current_stream = lambda *_, **__: idle
    torch.cuda.device = torch.cuda.stream = contextlib.nullcontext
    torch.cuda.cudart = lambda: types.SimpleNamespace(cudaHostRegister=lambda *_: 0, cudaHostUnregister=id)
    torch.Tensor.pin_memory = lambda tensor: tensor
    torch.Tensor.is_cpu = False


def count_kernel():
    sys.modules.pop("triton", None)  # The tests' sitecustomize hides it.
    from gossipgrad._exchange import sign_kernel

    sign_kernel.step_kernel.run = lambda *_, **__: counts.update(["launches", "kernels"])


class SignWorker(Worker):
    """Makes the calls of worker/script/replica/script_signs.cc, with the whole model in every message."""

    weights = None
    blocks = 0

    def _call(self, **keys):
        self._send("signs", **keys)
        assert self._receive()[0] == {"op": "state"}

    def _attach(self):
        sizes = [math.prod(shape) for shape in SHAPES]
        segments = []
        for index in sorted(range(len(sizes)), key=sizes.__getitem__):
            segments.append([sum(sizes[:index]), sizes[index], self.blocks])
            self.blocks += sizes[index] // 256
        exact = sum(size // 256 for size in sizes if size <= 65536)
        slots = os.memfd_create("slots")
        os.ftruncate(slots, 2 * (72 * self.blocks + 512 * exact))
        self._call(action="attach", descriptor=slots, segments=segments, blocks=self.blocks, exact_blocks=exact)

    def _step(self):
        if not self.blocks:
            self._attach()
        whole = [0, self.blocks]
        self._call(action="step", answered=whole, sent=whole, decay=0.9, pull=0.35, renews=True, unites=False)
        super()._step()


def train():
    torch.nn.utils.clip_grad_norm_(model.parameters(), 1.0, foreach=True)
    optimizer.step()


model = torch.nn.ParameterList(torch.empty(shape, dtype=torch.bfloat16) for shape in SHAPES)
optimizer = torch.optim.AdamW(model.parameters(), fused=True)
for weight in model:
    weight.data.view(-1)[:MAX_COMPUTED].normal_()
    weight.grad = torch.empty_like(weight)
    moments = {name: torch.empty_like(weight) for name in ("exp_avg", "exp_avg_sq")}
    optimizer.state[weight] = {"step": torch.tensor(99.0), **moments}
if sys.argv[1] == "fused":
    count_kernel()
self_test = Future()
self_test.set_result("" if sys.argv[1] == "fused" else "Triton is missing")
sign_self_test.start = lambda _: self_test
pretend_cuda()
steps = int(sys.argv[2])
with Count(), SignWorker(size=2, matched=2) as worker:
    train()
    alone = counts.copy()
    for step in worker.join(model, optimizer).steps(steps + 9, epochs=1):
        if step:
            print(json.dumps({"step": step, **(counts - alone)}), flush=True)
        if step == steps:
            os._exit(0)  # The end of a job would copy the model.
        counts.clear()
        train()
