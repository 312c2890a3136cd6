# SPDX-License-Identifier: Apache-2.0
"""optimizers.py RESULT KIND...: one layer for each kind of optimizer whose state is hard to store."""

import json
import sys
from pathlib import Path

import torch
import torch.distributed as dist
from torch import nn
from torch.distributed.optim import ZeroRedundancyOptimizer

import gossipgrad


class Codes(torch.Tensor):
    """As the state of a low-bit optimizer, it has hardly any operator."""

    def __new__(cls, codes, unit):
        tensor = torch.Tensor._make_wrapper_subclass(cls, codes.shape, dtype=torch.float32)
        tensor.codes, tensor.unit = codes, unit
        return tensor

    def __tensor_flatten__(self):
        return ["codes"], [self.unit]

    @staticmethod
    def __tensor_unflatten__(parts, context, *_):
        return Codes(parts["codes"], *context)

    @classmethod
    def __torch_dispatch__(cls, op, *_):
        raise NotImplementedError(op)


class LowBit(torch.optim.Optimizer):
    @torch.no_grad()
    def step(self):
        for weight in self.param_groups[0]["params"]:
            state = self.state[weight].setdefault("momentum", Codes(torch.zeros_like(weight, dtype=torch.int16), 0.01))
            state.codes.copy_(0.9 * state.codes + weight.grad / state.unit)
            weight -= 0.01 * state.unit * state.codes


class ByRows(torch.optim.Optimizer):
    @torch.no_grad()
    def step(self):
        for weight in self.param_groups[0]["params"]:
            own, gradient = (each.chunk(dist.get_world_size())[dist.get_rank()] for each in (weight, weight.grad))
            momentum = self.state[weight].setdefault("momentum", torch.zeros_like(own)).mul_(0.9).add_(gradient)
            dist.all_gather(list(weight.data.chunk(dist.get_world_size())), own - 0.01 * momentum)


MAKE = {
    "low_bit": lambda layer: LowBit(layer.parameters(), {}),
    "by_rows": lambda layer: ByRows(layer.parameters(), {}),
    "zero": lambda layer: ZeroRedundancyOptimizer(layer.parameters(), torch.optim.Adam, lr=0.01),
    "added_group": lambda layer: torch.optim.Adam([layer.weight], 0.01),
    "made_later": lambda layer: torch.optim.SGD(layer.parameters(), 0.01),
}
dist.init_process_group("gloo")
torch.manual_seed(0)
x, layers = torch.randn(48, 4), nn.ModuleDict({kind: nn.Linear(4, 4) for kind in sys.argv[2:]})
optimizers, has_changed = {kind: MAKE[kind](layer) for kind, layer in layers.items()}, False
job = gossipgrad.join(layers, list(optimizers.values()))
loader = job.loader(x, 8 // dist.get_world_size(), epochs=3)
for epoch in job.rounds():
    if epoch >= 1 and not has_changed and "made_later" in layers:
        optimizers["added_group"].add_param_group({"params": layers["added_group"].bias, "lr": 0.03})
        optimizers["made_later"], has_changed = torch.optim.Adam(layers["made_later"].parameters(), 0.01), True
    for batch in loader:
        layers.zero_grad()
        sum((layer(batch) - batch).square().mean() for layer in layers.values()).backward()
        for weight in layers.parameters():  # by hand, which deserves no warning
            dist.all_reduce(weight.grad.div_(dist.get_world_size()))
        for optimizer in optimizers.values():
            optimizer.step()
job.finish()
if job.is_writer:
    Path(sys.argv[1]).write_text(json.dumps(nn.utils.parameters_to_vector(layers.parameters()).tolist()))
dist.destroy_process_group()
