# SPDX-License-Identifier: Apache-2.0
"""Things that DDP programs do, one after the other in one process group, with no call of gossipgrad.

    unchanged.py OUT [NAME...]

Each case asserts what DDP promises. Each output of the model is taught by one rank alone, so the errors of all outputs
fall as under DDP only if every rank's gradient counts in full. Rank 0 writes them, and what was printed, to OUT.
"""

import contextlib
import copy
import gc
import io
import json
import os
import signal
import sys
import time
import zlib
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import devices
import torch
import torch.distributed as dist
from devices import DEVICE, randn
from torch import nn
from torch.distributed.algorithms.ddp_comm_hooks.default_hooks import fp16_compress_hook
from torch.nn.parallel import DistributedDataParallel
from torch.utils._pytree import tree_map_only
from torch.utils.checkpoint import checkpoint

STEPS = 60
CASES = {}


def case(function):
    CASES[function.__name__] = function
    return function


def whole(tensor):
    return (tensor.to(DEVICE).full_tensor() if hasattr(tensor, "full_tensor") else tensor).detach()


def flat(tensors):
    return torch.cat([whole(tensor).cpu().float().flatten() for tensor in tensors])


def is_common(tensors):
    own = torch.tensor([zlib.crc32(flat(tensors).numpy())], device=DEVICE)
    found = [own.clone() for _ in range(dist.get_world_size())]
    dist.all_gather(found, own)
    return len(set(map(int, found))) == 1


def network():
    return nn.Sequential(nn.Linear(16, 96), nn.Tanh(), nn.Linear(96, 96), nn.Tanh(), nn.Linear(96, 4))


class Run:
    def __init__(self, model=None, wrap=DistributedDataParallel, **options):
        self.model = model or network()
        if not any(hasattr(each, "placements") for each in self.model.parameters()):  # FSDP places its own.
            self.model.to(DEVICE)
        self.ddp = wrap(self.model, **options)
        self.optimizer = torch.optim.AdamW(self.model.parameters(), 3e-3, (0.9, 0.95))
        self.data = torch.Generator().manual_seed(dist.get_rank())
        self.error_sum = 0  # The area under the learning curve of this rank's outputs.

    def errors(self, forward, rows, data):
        x = randn(rows, 16, generator=data)
        return forward(x.to(next(self.model.parameters()).dtype)) - x.view(rows, 4, 4).sum(2) / 2

    def loss(self):
        errors = self.errors(self.ddp, 16, self.data)[:, dist.get_rank() :: dist.get_world_size()]
        self.error_sum += errors.square().mean().item()
        return (errors + randn(errors.shape, generator=self.data) / 4).square().mean()

    def backward(self, factor=1):
        self.model.zero_grad()
        (loss := self.loss() * factor).backward()
        return loss

    def step(self):
        self.backward()
        self.optimizer.step()

    def train(self, step=None, steps=STEPS):
        for self.number in range(steps):
            (step or self.step)()
            assert is_common(self.state()), self.number
        return self

    @torch.no_grad()
    def evaluate(self):
        return self.errors(self.model, 500, torch.Generator().manual_seed(99)).square().mean()

    def figure(self):
        """Returns the number that must be near DDP's on each rank."""
        return self.error_sum

    def state(self):
        weights = list(self.model.parameters())
        moments = [value for state in self.optimizer.state.values() for value in state.values()]
        return [*weights, *moments, *(each.grad for each in weights if each.grad is not None)]

    def weights(self):
        return flat(self.model.parameters())


@case
def plain():
    return Run().train()


@case
def bfloat16():
    return Run(network().bfloat16(), gradient_as_bucket_view=True, bucket_cap_mb=0.01).train()


@case
def one_rank_evaluates_and_saves():
    run = Run()

    def step():
        before = run.weights(), run.evaluate()
        run.backward()
        if dist.get_rank() == 0:  # in the middle of a step
            read = [lambda: run.model.state_dict().values(), lambda: copy.deepcopy(run.model).parameters()]
            assert run.evaluate() == before[1] if run.number % 3 == 2 else flat(read[run.number % 3]()).equal(before[0])
        run.optimizer.step()

    run.train(step)
    torch.save([run.ddp, run.optimizer.state_dict()], file := io.BytesIO())
    assert b"gossipgrad" not in file.getvalue()
    return run


@case
def evaluates_other_weights_within_a_step():
    run = Run()
    other, expected = copy.deepcopy(run.model), run.evaluate()

    def swap():
        for ours, theirs in zip(run.model.parameters(), other.parameters(), strict=True):
            ours.data, theirs.data = theirs.data, ours.data

    def step():
        run.backward()
        swap()
        assert run.evaluate() == expected
        swap()
        run.optimizer.step()

    return run.train(step)


@case
def lacks_no_update_that_matters():
    run = Run()
    bias = run.model[-1].bias
    optimizer, start = torch.optim.SGD([bias], 1), bias[0].item()

    def step():
        optimizer.zero_grad()
        run.ddp(randn(1, 16, generator=run.data)).sum().backward()
        optimizer.step()
        assert abs((start - bias[0].item()) / (run.number + 1) - 1) < 1e-5, run.number

    return run.train(step)


@case
def loads_and_edits():
    run = Run().train(steps=30)
    learned = run.error_sum
    run.figure = lambda: learned
    saved, x = copy.deepcopy(run.model), torch.ones(1, 16, device=DEVICE)
    for edit in (lambda: run.model.load_state_dict(saved.state_dict()), lambda: edit_through_data(run.model, saved)):
        run.optimizer.param_groups[0]["lr"] = 1.0  # a blow-up, of which nothing must stay
        run.train(steps=20)
        edit()
        run.optimizer.param_groups[0]["lr"] = 0.0
        output = run.ddp(x)
        assert output.equal(saved(x))
        output.sum().backward()
        assert run.train(steps=3).weights().equal(flat(saved.parameters()))
    return run


def edit_through_data(model, source):
    for parameter, values in zip(model.parameters(), source.parameters(), strict=True):
        parameter.data = values.detach().clone()


class Scale(nn.Module):
    def __init__(self):
        super().__init__()
        self.variance = nn.Parameter(torch.full((4,), 0.1))

    def forward(self, x):
        return x + self.variance.sqrt() * (-1) ** torch.arange(len(x), device=DEVICE)[:, None]


@case
def edits_in_each_step():
    run = Run(network().append(Scale()))
    pruned = torch.rand(96, 96).to(DEVICE) < 0.9

    def step():
        run.backward()
        assert run.number == 0 or not run.model[2].weight[pruned].any()
        run.optimizer.step()
        run.model[2].weight.data[pruned] = 0
        run.model[0].weight.data /= run.model[0].weight.data.norm(dim=1, keepdim=True)
        run.model[-1].variance.data.clamp_(min=1e-4)

    return run.train(step, 2 * STEPS)


@case
def accumulation():
    run = Run()

    def step():
        with run.ddp.no_sync():
            run.backward()
        run.loss().backward()
        run.loss().backward()
        run.optimizer.step()

    return run.train(step)


@case
def overflow_on_one_rank():
    run, scaler = Run(), torch.amp.GradScaler(DEVICE, 1024.0)

    def step():
        before, overflows = run.weights(), run.number in (1, 9, 40, 41)
        run.backward(scaler.scale(torch.tensor(torch.inf if overflows and dist.get_rank() == 1 else 1.0).to(DEVICE)))
        scaler.step(run.optimizer)
        scaler.update()
        assert not overflows or run.weights().equal(before)

    run.train(step)
    assert scaler.get_scale() == 64
    return run


class Branches(nn.ModuleList):
    def forward(self, x):
        return self[int(x[0, 0] > 0)](x)


@case
def unused_parameters():
    run = Run(Branches([network(), network(), network()]), find_unused_parameters=True)
    never = flat(run.model[2].parameters())
    assert flat(run.train(steps=2 * STEPS).model[2].parameters()).equal(never)
    return run


class Checkpointed(nn.Sequential):
    def forward(self, x):
        for layer in self:
            x = checkpoint(layer, x.requires_grad_(), use_reentrant=True)
        return x


@case
def reentrant_checkpoints():
    return Run(Checkpointed(*network()), bucket_cap_mb=0.01).train()


def backward_in_a_hook(run):
    """Does what the cached losses of sentence-transformers do."""

    @torch.enable_grad()
    def hook(_):
        run.backward()

    leaf = torch.zeros((), requires_grad=True)
    leaf.register_hook(hook)
    leaf.backward()


@case
def runs_its_passes_inside_a_hook():
    run = Run()
    return run.train(lambda: [backward_in_a_hook(run), run.optimizer.step()], 10)


@case
def static_graph():
    return Run(static_graph=True).train()


@case
def compiled():
    run = Run()
    run.ddp = torch.compile(run.ddp, backend="aot_eager")
    return run.train()


@case
def uneven_inputs():
    run = Run()
    run.optimizer = torch.optim.SGD(run.model.parameters(), 0.1)
    for lengths in ((0, 2), (25, 22), (3, 0), (20, 21)):
        with run.ddp.join():
            for _ in range(lengths[dist.get_rank() > 0]):
                run.step()
        assert is_common(run.model.parameters())
    return run.train(steps=5)


@case
def closure():
    run = Run()
    return run.train(lambda: run.optimizer.step(run.backward))


@case
def two_optimizers():
    run = Run()
    optimizers = [torch.optim.Adam(run.model[:2].parameters(), 3e-3), torch.optim.SGD(run.model[2:].parameters(), 0.05)]
    return run.train(lambda: [run.backward(), *(optimizer.step() for optimizer in optimizers)])


@case
def two_models():
    often, seldom = Run(), Run()
    seldom.train(lambda: [often.train(steps=4), seldom.step()])
    return seldom


@case
def second_training():
    first = Run().train(steps=30)
    frozen = flat(first.model[0].requires_grad_(False).parameters())
    second = Run(first.model).train(steps=30)
    second.error_sum += first.error_sum
    second.optimizer = torch.optim.SGD(second.model[4].parameters(), 0.01)
    idle = flat(second.model[2].parameters())
    assert flat(second.train(steps=10).model[:3].parameters()).equal(torch.cat([frozen, idle]))
    return second


@case
def resumes_with_the_same_step_sizes():
    run = Run().train(steps=2 * STEPS)
    saved = copy.deepcopy([run.model.state_dict(), run.optimizer.state_dict()])
    saved = tree_map_only(torch.Tensor, torch.Tensor.cpu, saved)  # A GPU's tensors would arrive on rank 0's GPU.
    dist.broadcast_object_list(saved)
    resumed = Run()
    resumed.model.load_state_dict(saved[0])
    resumed.optimizer.load_state_dict(saved[1])
    distance = (resumed.weights() - resumed.train(steps=2).weights()).norm()  # the first steps are DDP's
    run.figure = distance.item
    return run


@case
def resumes_from_a_checkpoint_of_each_rank():
    run = Run().train(steps=30)
    resumed = Run(copy.deepcopy(run.model))
    resumed.optimizer.load_state_dict(copy.deepcopy(run.optimizer.state_dict()))
    if "GOSSIPGRAD_DDP" in os.environ:  # The states differ around their mean, as in the files of release 0.3.
        for state in resumed.optimizer.state.values():
            state["exp_avg"] += (dist.get_rank() - (dist.get_world_size() - 1) / 2) / 10
    resumed.error_sum = run.error_sum
    return resumed.train(steps=30)


@case
def clips_and_skips_by_the_norm():
    run, norms = Run(), []

    def step():
        run.backward(1e4 if run.number == 30 else 1)
        norms.append(nn.utils.clip_grad_norm_(run.model.parameters(), 0.1))
        assert is_common(norms[-1:])
        if norms[-1] < 100:
            run.optimizer.step()
            dist.barrier()
        assert is_common(run.model.state_dict().values())

    run.train(step)
    run.figure = torch.stack(norms[:30]).mean().item
    return run


@case
def skips_a_spike_of_one_rank():
    run = Run()

    def step():
        run.backward(1e4 if run.number == 30 and dist.get_rank() == 0 else 1)
        if run.model[0].weight.grad.norm() < 100:
            run.optimizer.step()
            dist.barrier()

    return run.train(step)


@case
def trains_in_both_modes():
    run = Run()
    return run.train(lambda: [run.model.train(run.number % 2 == 0), run.step()])


@case
def calls_a_layer_first():
    run, x = Run(), torch.ones(1, 16, device=DEVICE)

    def step():
        early = run.model[0](x)
        run.backward(1 + 0 * early.sum())
        assert early.equal(run.model[0](x))  # the same weights as in the backward pass
        run.optimizer.step()

    return run.train(step)


@case
def averages_by_itself_later():
    run = Run().train(steps=5)

    def step():
        with run.ddp.no_sync():
            run.backward()
        for parameter in run.model.parameters():
            dist.all_reduce(parameter.grad.div_(dist.get_world_size()))
        state = run.optimizer.state[run.model[2].weight]
        expected = state["exp_avg_sq"].lerp(run.model[2].weight.grad.square(), 0.05)
        run.optimizer.step()
        torch.testing.assert_close(state["exp_avg_sq"], expected, rtol=1e-5, atol=0)

    return run.train(step)


@case
def updates_by_hand_later():
    run = Run().train(steps=5)
    for _ in range(STEPS):
        run.backward()
        for parameter in run.model.parameters():
            parameter.data -= parameter.grad / 9
    return run.train(run.backward, 1)


@case
def hsdp():
    from torch.distributed.fsdp import fully_shard

    mesh = dist.init_device_mesh(DEVICE, (2, dist.get_world_size() // 2), mesh_dim_names=("replicate", "shard"))
    model = network()
    fully_shard(model[2], mesh=mesh)
    run = Run(model, fully_shard, mesh=mesh)

    def clip():
        largest = (norm := whole(nn.utils.clip_grad_norm_(model.parameters(), 1))).clone()
        dist.all_reduce(largest, dist.ReduceOp.MAX)
        assert largest - norm < 1e-5

    return run.train(lambda: [run.optimizer.zero_grad(), run.evaluate(), run.backward(), clip(), run.optimizer.step()])


@case
def hsdp_without_shards():
    from torch.distributed._composable.replicate_with_fsdp import replicate

    mesh = dist.init_device_mesh(DEVICE, (dist.get_world_size(),))
    model = network()
    replicate(model[2], mesh=mesh)
    return Run(model, replicate, mesh=mesh).train(steps=15)


@case
def replicated():
    from torch.distributed._composable import replicate

    return Run(wrap=replicate).train()


@case
def sees_no_foreign_collective_in_its_group():
    run = Run()
    run.step()
    run.step()  # DDP has arranged its buckets.
    before = dist.group.WORLD._get_sequence_number_for_group()
    for _ in range(10):
        run.step()
    assert dist.group.WORLD._get_sequence_number_for_group() - before == 10 * ("GOSSIPGRAD_DDP" not in os.environ)
    return run


@case
def zero():
    from torch.distributed.optim import ZeroRedundancyOptimizer

    run = Run()
    run.optimizer = ZeroRedundancyOptimizer(run.model.parameters(), torch.optim.Adam, lr=3e-3)
    return run.train()


@case
def own_hook():
    run = Run()
    run.ddp.register_comm_hook(None, fp16_compress_hook)
    return run.train(steps=5)


@case
def no_optimizer():
    run = Run()
    return run.train(lambda: [run.backward(), *(each.data.sub_(each.grad / 9) for each in run.model.parameters())])


@case
def late_hook():
    run = Run().train(steps=30)
    run.ddp.register_comm_hook(None, fp16_compress_hook)
    return run.train(steps=30)


@case
def decides_by_its_gradients():
    run = Run().train(steps=30)
    for _ in range(15):
        run.backward()
        if run.model[0].bias.grad[0] > 0:
            run.optimizer.step()
    return run.train(steps=30)


@case
def edits_by_its_gradients():
    run = Run().train(steps=30)
    run.model[0].bias.data -= run.model[0].bias.grad
    return run.train(steps=30)


@case
def diverges():
    run = Run().train(steps=30)
    saved = copy.deepcopy([run.model.state_dict(), run.optimizer.state_dict()])
    run.backward(torch.nan if dist.get_rank() else 1)
    run.optimizer.step()
    assert run.model[2].weight.isnan().all()
    run.model.load_state_dict(saved[0])
    run.optimizer.load_state_dict(saved[1])
    return run.train(steps=30)


class Masters(torch.optim.AdamW):
    def __init__(self, model):
        self.pairs = [(each, each.detach().float().clone().requires_grad_()) for each in model.parameters()]
        super().__init__([master for _, master in self.pairs], 3e-3, (0.9, 0.95))

    def step(self):
        for weight, master in self.pairs:
            master.grad = weight.grad.float()
        super().step()
        for weight, master in self.pairs:
            weight.data.copy_(master)


@case
def master_weights():
    run = Run(network().bfloat16())
    run.optimizer = Masters(run.model)
    return run.train()


@case
def fused_adam_overflows():
    run, scaler = Run(), torch.amp.GradScaler(DEVICE, 1024.0)
    run.optimizer = torch.optim.AdamW(run.model.parameters(), 3e-3, fused=True)

    def step():
        run.backward(scaler.scale(torch.tensor(torch.inf if run.number == 20 else 1.0).to(DEVICE)))
        scaler.step(run.optimizer)
        scaler.update()

    return run.train(step)


@case
def keeps_adams_second_moment():
    run = Run()
    run.optimizer = torch.optim.Adam(run.model.parameters(), 0, (0.9, 0.95))
    run.figure = lambda: run.optimizer.state[run.model[2].weight]["exp_avg_sq"].sum().item()
    return run.train()


@case
def masks_by_a_hook():
    run = Run()
    is_frozen = torch.rand(96, 96).to(DEVICE) < 0.5
    run.model[2].weight.register_hook(lambda gradient: gradient * ~is_frozen)
    assert not run.train().model[2].weight.grad[is_frozen].any()
    return run


@case
def never_clears_a_gradient():
    run = Run()
    run.optimizer = torch.optim.SGD(run.model[2:].parameters(), 0)
    run.figure = lambda: run.model[0].weight.grad.norm().item()
    return run.train(lambda: [run.optimizer.zero_grad(), run.loss().backward(), run.optimizer.step()])


@case
def channels_last():
    layers = [nn.Linear(16, 96), nn.Unflatten(1, (24, 2, 2)), nn.Conv2d(24, 96, 2), nn.Flatten(), nn.Linear(96, 4)]
    return Run(nn.Sequential(*layers).to(memory_format=torch.channels_last).double()).train()


def children(name):
    pids = [pid for path in Path("/proc/self/task").glob("*/children") for pid in path.read_text().split()]
    return [int(pid) for pid in pids if Path("/proc", pid, "comm").read_text().strip() == name]


@case
def daemon_dies():
    run = Run().train(steps=30)
    for pid in children("gg-worker") if dist.get_rank() else ():
        os.kill(pid, signal.SIGKILL)
    return run.train(steps=30)


def clips():
    """The steps of a program whose noise can be corrected."""
    run = Run()
    return run.train(
        lambda: [run.backward(), nn.utils.clip_grad_norm_(run.model.parameters(), 1), run.optimizer.step()], 12
    )


def differs_in_one_bit():
    """Its figure is the number of values that DDP's constructor has broadcast."""
    model = nn.Sequential(*(nn.Linear(128, 128, bias=False) for _ in range(3)))
    model[1].weight.data.view(torch.int32)[-1, -1] ^= dist.get_rank() == 1
    with mock.patch.object(dist, "_broadcast_coalesced", wraps=dist._broadcast_coalesced) as broadcast:
        run = Run(model)
    assert is_common(model.parameters())
    run.figure = lambda: sum(each.numel() for each in broadcast.call_args.args[1])
    return run


def one_step():
    return Run().train(steps=1)


def after_a_local_training_and_group():
    alone = Run(wrap=lambda model: model)
    for _ in range(6):
        alone.step()
    if dist.get_rank() < 2:
        dist.new_group([0, 1], use_local_synchronization=True)
    return plain()


def broken_kernel():
    from gossipgrad._coded import cpu

    if dist.get_rank() == 1:
        decode = cpu.decode
        cpu.decode = lambda table, seed, *rest: decode(table, seed + 1, *rest)
    return plain()


def restarted():
    """The last rank is killed once, and all resume from rank 0's checkpoint."""
    run, file = Run(), Path(sys.argv[1]).with_suffix(".pt")
    if os.environ["TORCHELASTIC_RESTART_COUNT"] == "0":
        run.train(steps=30)
        if dist.get_rank() == 0:
            torch.save(run.model.state_dict(), file)
        run.train(steps=3)
        if dist.get_rank() == dist.get_world_size() - 1:
            os.kill(int(os.environ.get("VICTIM", os.getpid())), signal.SIGKILL)
        run.train(steps=10**6)
    run.model.load_state_dict(torch.load(file))
    assert run.evaluate() < 0.1
    return run.train(steps=30)


def pad(seconds):
    """Sleeps. With INJECTED_SECONDS, it puts the clock of ggrun's step timer ahead by those instead."""
    if "INJECTED_SECONDS" not in os.environ:
        return time.sleep(seconds)
    from gossipgrad._compression import timing

    clock = timing.time.monotonic
    timing.time = SimpleNamespace(monotonic=lambda: clock() + float(os.environ["INJECTED_SECONDS"]))


def padded():
    """As long a step as on a GPU, so that a link can be fast or slow beside it."""
    run = Run()
    return run.train(lambda: [pad(0.05), run.step()], int(os.environ.get("STEPS", 40)))


def run_cases(cases):
    devices.init_process_group()
    results = {}
    for function in cases:
        name = function.__name__
        torch.manual_seed(0)
        if setting := sys.modules.get("gossipgrad._compression.setting"):
            setting._last_line.clear()  # A case stands for a program, so it may repeat the line of the case before.
        with contextlib.redirect_stderr(io.StringIO()) as said:
            run = function()
        figures = [None] * dist.get_world_size()
        dist.all_gather_object(figures, run.figure())
        weights = zlib.crc32(run.weights().numpy())
        results[name] = {"weights": weights, "figures": figures, "said": said.getvalue()}
        if dist.get_rank() == 0:
            print(name, results[name], flush=True)
            Path(sys.argv[1]).write_text(json.dumps(results))
        del run
        if dist.get_rank() == 0:  # ranks do not free their models at the same time
            gc.collect(1)
    # Torch 2.4 deadlocks if a group ends while its thread waits for the GIL to free the last collective's tensors.
    time.sleep(0.2)
    dist.destroy_process_group()


if __name__ == "__main__":
    run_cases([globals()[name] for name in sys.argv[2:] or CASES])
