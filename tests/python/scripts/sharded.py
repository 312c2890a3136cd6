# SPDX-License-Identifier: Apache-2.0
"""Things that FSDP2 programs do, on four ranks that pose as two machines. It is run like unchanged.py.

Each step asserts that all ranks and passes compute with the same weights, and that these are near the shards.
"""

import copy
import gc
import os
import sys
import weakref
from pathlib import Path
from unittest import mock

import torch
import torch.distributed as dist
import unchanged
from devices import DEVICE, ON_GPU, randn
from torch import nn
from torch.distributed.fsdp import (
    CPUOffloadPolicy,
    FSDPModule,
    MixedPrecisionPolicy,
    fully_shard,
    register_fsdp_forward_method,
)
from unchanged import is_common, whole

CASES = {}
MAX_ERROR = 0.006  # The stated 0.5% are an expectation, to which bfloat16 adds its rounding.
IS_COMPRESSED = os.environ.get("GOSSIPGRAD_DDP") == "compress"


def case(function):
    CASES[function.__name__] = function
    return function


def network(width=101):
    """The width is no multiple of the ranks, so FSDP pads the shards."""
    return nn.Sequential(nn.Linear(16, width), nn.Tanh(), nn.Linear(width, width), nn.Tanh(), nn.Linear(width, 4))


def distance(found, expected):
    return float(torch.dist(found.float(), expected.float()) / expected.float().norm())


class Run(unchanged.Run):
    def __init__(self, model=None, mesh=None, **options):
        model = model or network()
        mesh = mesh or dist.DeviceMesh.from_group(dist.group.WORLD, DEVICE)
        fully_shard(model[2], mesh=mesh, **options)
        super().__init__(model, fully_shard, mesh=mesh, **options)
        self.weight = model[2].weight
        self.used = []  # The middle layer's weights in each pass.
        model[2].register_forward_hook(torch.compiler.disable(self.note_weights), prepend=True)

    def note_weights(self, layer, *_):
        self.used.append(whole(layer.weight).clone())

    def train(self, step=None, steps=15):
        for self.number in range(steps):
            self.used.clear()
            true = whole(self.weight)
            (step or self.step)()
            assert is_common(self.used), self.number
            assert all(each.equal(self.used[0]) for each in self.used), self.number
            assert distance(self.used[0], true) < MAX_ERROR, (self.number, distance(self.used[0], true))
        return self

    def is_exact(self):
        self.evaluate()
        self.model.reshard()
        return self.used[-1].equal(whole(self.weight).to(self.used[-1].dtype))

    def assert_is_served(self, step=None):
        """Under compression, a further step must leave nothing to torch's collectives."""
        before = dist.group.WORLD._get_sequence_number_for_group()
        (step or self.step)()
        assert (dist.group.WORLD._get_sequence_number_for_group() == before) == IS_COMPRESSED
        return self

    def weight_bytes(self, action):
        """Returns what this rank sends to the other machine's copy."""
        from gossipgrad._compression.models.fsdp.copied_layer import CopiedLayer

        with mock.patch.object(CopiedLayer, "apply", autospec=True, side_effect=CopiedLayer.apply) as apply:
            action()
        return sum(call.args[2][0].nbytes for call in apply.call_args_list)


@case
def plain():
    run = Run()

    def step():
        run.backward()
        with_noise = unchanged.flat(each.grad for each in run.model.parameters()).norm()
        assert 0.9 < whole(nn.utils.clip_grad_norm_(run.model.parameters(), 1)).item() / with_noise < 1.0001
        run.optimizer.step()

    assert run.train(step, 20).is_exact() != IS_COMPRESSED
    if not ON_GPU:
        run.assert_is_served(lambda: nn.utils.clip_grad_norm_(run.model.parameters(), 1))
    return run


@case
def sgd_with_a_divisor():
    run = Run()
    run.optimizer = torch.optim.SGD(run.model.parameters(), 0.02, 0.8)
    run.model[2].set_gradient_divide_factor(1)
    run.model.set_force_sum_reduction_for_comms(True)  # FSDP then divides after the collective.
    run.model[2].set_force_sum_reduction_for_comms(True)
    return run.train()


@case
def gradient_is_the_mean():
    run = Run().train(steps=4)
    alone = unchanged.Run(network(), lambda model: model)
    alone.model.load_state_dict({name: whole(each) for name, each in run.model.state_dict().items()})
    alone.data.set_state(run.data.get_state())
    alone.backward(1 / dist.get_world_size())
    run.backward()
    for ours, own in zip(run.model.parameters(), alone.model.parameters(), strict=True):
        dist.all_reduce(own.grad)
        assert distance(whole(ours.grad), own.grad) < 0.4
    return run


@case
def accumulates_and_evaluates_in_mixed_precision():
    run = Run(mp_policy=MixedPrecisionPolicy(torch.bfloat16, torch.float32), reshard_after_forward=True)

    def further_passes():
        for syncs in (False, True, True):
            run.model.set_requires_gradient_sync(syncs)
            run.loss().backward()

    def step():
        run.optimizer.zero_grad()
        with torch.inference_mode(run.number > 0):
            run.evaluate()
        assert run.weight_bytes(further_passes) == 0 or run.number < 2
        run.optimizer.step()

    return run.train(step, 15)


@case
def edits_take_effect_exactly():
    run = Run().train(steps=4)
    earlier = copy.deepcopy(run.model.state_dict())

    def shard():
        return run.weight.detach().to_local()

    def on_one_rank():
        if dist.get_rank() == 3:
            unversioned = shard().data if ON_GPU else shard().numpy()
            unversioned[0, 1:4:2] *= -1

    def before_the_update():
        run.backward()
        shard().data[0] = 0
        run.optimizer.step()

    def without_a_pass():
        run.weight.data.mul_(1.001)
        true = whole(run.weight)
        run.model[2].unshard()
        assert run.model[2].weight.equal(true)
        run.model[2].reshard()

    loads = [lambda state=state: run.model.load_state_dict(state) for state in (earlier, run.model.state_dict())]
    for edit in (*loads, on_one_rank, before_the_update, without_a_pass):
        for has_evaluated in (False, True):
            run.train(steps=1)
            assert not has_evaluated or run.is_exact() != IS_COMPRESSED
            edit()
            assert run.is_exact(), edit
    return run


@case
def a_tensor_that_lags_travels_wider():
    run = Run().train(steps=4)
    sent = []
    learned = run.error_sum
    run.figure = lambda: learned  # The later rates make the loss erratic.
    for rate in (1e-4, 3e-3, 0.03):
        run.optimizer.param_groups[0]["lr"] = rate
        sent.append(run.train(steps=2).weight_bytes(run.is_exact))
    assert sent[0] < sent[1] < sent[2] or not IS_COMPRESSED, sent
    return run


@case
def swaps_weights_inside_a_pass():
    run = Run()

    def negate():
        run.weight.data.neg_()
        if ON_GPU:  # FSDP's own streams wait for the program's only at the start of a pass.
            torch.cuda.synchronize()

    def run_teacher(*_):
        negate()
        with torch.no_grad():
            run.model[2](torch.zeros(101, device=DEVICE))
        assert run.used.pop().equal(whole(run.weight))
        negate()

    run.model[3].register_forward_pre_hook(run_teacher)
    return run.train(steps=12)


@case
def is_frozen_in_every_other_pass():
    """As a GAN's discriminator is."""
    run = Run().train(steps=6)
    run.model.requires_grad_(False)
    assert run.is_exact() != IS_COMPRESSED
    return run


@case
def keeps_pruned_weights_zero():
    run = Run()
    run.weight.detach().to_local().tril_(50)
    run.train(lambda: [run.backward(), run.weight.grad.to_local().tril_(50), run.optimizer.step()], 6)
    assert (run.used[0] == 0).equal(whole(run.weight) == 0)
    return run


class Lora(nn.Linear):
    def __init__(self):
        super().__init__(512, 512)
        self.requires_grad_(False)
        self.down = nn.Linear(512, 16, bias=False)
        self.up = nn.Linear(16, 512, bias=False)
        self.rare = nn.Linear(512, 8, bias=False)
        self.passes = 0
        nn.init.zeros_(self.up.weight)

    def forward(self, x):
        self.passes += 1
        rare = self.rare(x).mean() if self.passes % 3 == 0 else 0
        return super().forward(x) + self.up(self.down(x)) + rare


@case
def frozen_weights_travel_once():
    model = network(512)
    model[2] = Lora()
    run = Run(model).train(steps=15)
    assert run.weight_bytes(run.step) < run.weight.to_local().nbytes / 16
    assert run.is_exact()
    return run


def nf4_weights():
    from torchao.quantization.quantize_.workflows.nf4.nf4_tensor import linear_nf4, to_nf4

    model = network(512)
    model[2] = layer = Lora()
    layer.weight = nn.Parameter(to_nf4(layer.weight.detach()), requires_grad=False)
    layer.forward = lambda x: linear_nf4(x, layer.weight) + layer.up(layer.down(x))
    with mock.patch.object(Run, "note_weights", lambda *_: None):
        run = Run(model)
    run.weights = lambda: unchanged.flat(layer.up.parameters())
    for _ in range(12):
        run.step()
    assert run.weight_bytes(run.step) < 512 * 512 / 16
    return run.assert_is_served()


@case
def gathers_a_frozen_head_by_hand():
    """As TRL's losses do."""
    model = WithoutHead(*network()[:4], nn.Linear(101, 5))
    head = fully_shard(model[4].requires_grad_(False), mesh=dist.DeviceMesh.from_group(dist.group.WORLD, DEVICE))
    true = [whole(each) for each in head.parameters()]

    def project(_model, _inputs, hidden):
        gathered = [each.full_tensor() for each in head.parameters()]
        assert all(map(torch.equal, gathered, true))
        return nn.functional.linear(hidden, *gathered)[:, :4].clone()

    model.register_forward_hook(project)
    return Run(model).train(steps=5).assert_is_served()


@case
def a_teacher_travels_once_and_follows_an_edit():
    run = Run()
    teacher = Run(reshard_after_forward=True)
    teacher.model.requires_grad_(False)
    run.train(lambda: [teacher.evaluate(), run.step()], 5)
    teacher.assert_is_served(teacher.evaluate)
    assert teacher.weight_bytes(teacher.evaluate) == 0
    teacher.weight.data.lerp_(run.weight.data, 0.001)
    assert teacher.is_exact()
    return run


@case
def trains_beside_ddp():
    run = Run()
    judge = unchanged.Run()

    def step():
        run.step()
        judge.step()

    run.train(step, 6).assert_is_served(step)
    assert is_common(judge.state())
    run.error_sum += judge.error_sum
    return run


@case
def trains_through_another_method_and_unfreezes_later():
    model = network()
    model.predict = lambda x: nn.Sequential.forward(model, x)
    model[2].requires_grad_(False)
    run = Run(model)
    register_fsdp_forward_method(model, "predict")
    run.ddp = model.predict
    run.train(steps=4)
    model.requires_grad_()
    assert run.train(steps=4).assert_is_served().is_exact() != IS_COMPRESSED
    return run


@case
def has_master_weights():
    run = Run()
    run.optimizer = unchanged.Masters(run.model)
    assert run.train(steps=6).is_exact() != IS_COMPRESSED
    run.step()
    run.model.load_state_dict(run.model.state_dict())
    assert run.is_exact()
    return run


@case
def steps_in_the_backward_pass():
    run = Run()
    optimizers = {each: torch.optim.AdamW([each], 3e-3) for each in run.model.parameters()}
    for parameter in optimizers:
        parameter.register_post_accumulate_grad_hook(lambda each: optimizers[each].step())
    assert run.train(run.backward, 6).assert_is_served(run.backward).is_exact() != IS_COMPRESSED
    return run


@case
def runs_its_passes_inside_a_hook():
    run = Run()
    seen = []

    def look():
        seen.append(run.weight.grad.to_local().clone())

    def look_at_the_end(_module, _inputs, output):
        output.register_hook(lambda _: torch.autograd.Variable._execution_engine.queue_callback(look))

    run.model[1].register_forward_hook(look_at_the_end)
    run.train(lambda: [unchanged.backward_in_a_hook(run), run.optimizer.step()], 5)
    assert seen[-1].equal(run.weight.grad.to_local())
    return run


def finalizes_by_hand():
    run = Run()
    run.model.set_manual_backward_finalization(True)

    def step():
        run.model.set_requires_gradient_sync(run.number % 3 == 0)
        run.backward()
        run.model.set_requires_gradient_sync(True)
        if handle := run.model.finalize_backward(async_op=run.number % 2 == 0):
            handle.wait()
        gradient = run.weight.grad.to_local().clone()
        run.optimizer.step()
        assert gradient.equal(run.weight.grad.to_local())

    return run.train(step, 8).assert_is_served(step)


if hasattr(FSDPModule, "finalize_backward"):
    case(finalizes_by_hand)


@case
def checkpoints_activations_and_steps_with_a_closure():
    from torch.distributed.algorithms._checkpoint.checkpoint_wrapper import CheckpointImpl, checkpoint_wrapper

    model = network()
    model[2] = checkpoint_wrapper(model[2], CheckpointImpl.REENTRANT)
    run = Run(model)
    assert run.train(lambda: run.optimizer.step(run.backward), 10).is_exact() != IS_COMPRESSED
    return run


@case
def compiled():
    run = Run(network(96))  # Torch 2.9 cannot compile the step of uneven shards.
    run.ddp = torch.compile(run.model, backend="aot_eager")
    run.optimizer.step = torch.compile(run.optimizer.step, backend="aot_eager")
    assert run.train(steps=10).is_exact() != IS_COMPRESSED
    return run


class WithoutHead(nn.Sequential):
    def forward(self, x):
        return self[2](self[0](x).tanh()).tanh()


@case
def runs_its_head_in_chunks():
    """As torchtitan's loss does: outside the model's forward pass, and with backward passes of its own."""
    model = WithoutHead(*network()[:4], nn.Linear(101, 64))
    head = fully_shard(model[4], mesh=dist.init_device_mesh(DEVICE, (dist.get_world_size(),)))
    run = Run(model)

    def step():
        run.optimizer.zero_grad()
        x = randn(16, 16, generator=run.data)
        hidden = model(x)
        detached = hidden.detach().requires_grad_()
        head.unshard()
        for rows in (slice(8), slice(8, 16)):
            head.set_requires_gradient_sync(rows.stop == 16)
            (loss := (head(detached[rows]) - x[rows].repeat(1, 4)).square().mean()).backward()
            run.error_sum += loss.item()
        hidden.backward(detached.grad)
        run.optimizer.step()

    return run.train(step, 12)


@case
def reshards_inside_a_machine():
    return Run(network(96), reshard_after_forward=2).train(steps=10)


@case
def offloads():
    return Run(offload_policy=CPUOffloadPolicy(pin_memory=ON_GPU)).train(steps=10)


@case
def tensor_parallel():
    from torch.distributed.tensor.parallel import ColwiseParallel, RowwiseParallel, parallelize_module

    mesh = dist.init_device_mesh(DEVICE, (2, 2), mesh_dim_names=("data", "tensor"))
    model = parallelize_module(network(160), mesh["tensor"], {"2": ColwiseParallel(), "4": RowwiseParallel()})
    run = Run(model, mesh["data"])
    run.data.manual_seed(mesh["data"].get_local_rank())
    run.loss = lambda: run.errors(model, 64, run.data)[:, mesh["data"].get_local_rank() :: 2].square().mean()
    run.figure = lambda: run.evaluate().item()
    assert run.train(steps=8).is_exact() != IS_COMPRESSED
    assert is_common(model.parameters())  # The first layer is not split, so two shard groups train it.
    return run


@case
def copy_on_the_host_and_one_message_at_a_time():
    """On the CPU, a clone stands in for the transfer to a GPU."""
    from gossipgrad._compression.models.fsdp import copied_layer, weight_copy

    transfer = mock.patch.object(copied_layer, "upload", lambda values, device: values.to(device, copy=True))
    with transfer, mock.patch.object(weight_copy, "WINDOW_BYTES", 1):
        return plain()


@case
def skips_an_overflow_on_all_ranks():
    run = Run().train(steps=4)
    run.backward(torch.inf if dist.get_rank() == 3 else 1)
    assert not run.weight.grad.to_local().isfinite().all()
    return run.train(steps=6)


@case
def a_hook_sees_the_whole_gradient():
    run = Run().train(steps=4)
    seen = []
    run.weight.register_post_accumulate_grad_hook(lambda weight: seen.append(weight.grad.to_local().clone()))
    run.train(steps=1)
    assert seen[0].equal(run.weight.grad.to_local())
    return run


@case
def without_a_copy():
    with mock.patch.dict(os.environ, GOSSIPGRAD_WEIGHT_COPY="off" if dist.get_rank() == 1 else ""):
        run = Run().train(steps=10)
    assert run.is_exact()
    return run


@case
def moves_its_model():
    run = Run(network(96)).train(steps=6)
    run.optimizer.zero_grad()
    run.model.cpu().to(DEVICE)
    return run.train(steps=3)


@case
def frees_a_dropped_model():
    first = weakref.ref(Run().train(steps=5).model)
    run = Run().train(steps=5)
    gc.collect()
    assert first() is None
    return run


@case
def loads_before_its_first_pass():
    from torch.distributed.checkpoint.state_dict import get_state_dict

    run = Run()
    get_state_dict(run.model, run.optimizer)  # It steps the optimizer, to make its state.
    assert run.train(steps=5).is_exact() != IS_COMPRESSED
    return run


@case
def saves_or_resumes():
    """The second launch in a directory must find the state of the first, whatever its ranks."""
    import torch.distributed.checkpoint as dcp
    from torch.distributed.checkpoint.state_dict import get_state_dict, set_state_dict

    directory = Path(sys.argv[1]).with_name("checkpoint")
    resumes = directory.exists()
    run = Run().train(steps=6)
    weights, moments = get_state_dict(run.model, run.optimizer)
    run.optimizer.zero_grad()
    state = {"weights": weights, "moments": moments, "expected": unchanged.flat(run.state())}
    (dcp.load if resumes else dcp.save)(state, checkpoint_id=directory)
    set_state_dict(run.model, run.optimizer, model_state_dict=weights, optim_state_dict=moments)
    assert unchanged.flat(run.state()).sort().values.equal(state["expected"].sort().values)
    assert run.is_exact()
    return run


def one_step():
    run = Run()
    run.step()
    return run


def padded():
    """Has as long a step as on a GPU, so that a link can be fast or slow beside it."""
    run = Run(network(256))
    for _ in range(14):
        unchanged.pad(0.3)
        run.step()
    return run


if __name__ == "__main__":
    if os.environ["WORLD_SIZE"] == os.environ["LOCAL_WORLD_SIZE"] == "4":
        os.environ["GROUP_RANK"] = str(int(os.environ["RANK"]) // 2)
    unchanged.run_cases([globals()[name] for name in sys.argv[2:] or CASES])
