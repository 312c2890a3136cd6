# SPDX-License-Identifier: Apache-2.0
"""Models, optimizers and gradients: each case works, or fails with its cause."""

import contextlib
import copy
import io

import pytest
import torch
from fake_worker import Worker, together
from torch import nn
from torch.utils.checkpoint import checkpoint
from torch.utils.data import DataLoader, DistributedSampler, TensorDataset

import gossipgrad
from gossipgrad import Error
from gossipgrad._base import safetensors

SYNCS = ["none", "gradients"]
X = torch.linspace(-1, 1, 88).view(22, 4).sin()
DATA = TensorDataset(X, X.sum(1, keepdim=True))


def mlp(*middle):
    torch.manual_seed(0)
    return nn.Sequential(nn.Linear(4, 8), *middle, nn.Tanh(), nn.Linear(8, 1))


def sgd(model):
    return torch.optim.SGD(model.parameters(), 0.1)


def step(model, optimizer, x=X):
    optimizer.zero_grad()
    model(x).square().mean().backward()
    optimizer.step()


def assert_equal(a, b, atol=0):
    torch.testing.assert_close(a.state_dict(), b.state_dict(), rtol=0, atol=atol)


@pytest.mark.parametrize("sync", ["alone", *SYNCS])
@pytest.mark.parametrize("options", [{}, {"foreach": True}, {"fused": True}])
def test_one_worker_equals_the_plain_script_bit_for_bit(sync, options):
    def make():
        model = mlp(nn.BatchNorm1d(8), nn.Dropout())
        return model, torch.optim.AdamW(model.parameters(), 0.01, **options)

    plain, optimizer = make()
    sampler = DistributedSampler(DATA, 1, 0, seed=torch.initial_seed())
    for epoch in range(3):
        sampler.set_epoch(epoch)
        for x, _ in DataLoader(DATA, 4, sampler=sampler):
            step(plain, optimizer, x)
    model, optimizer = make()
    address = model[0].weight.data_ptr()
    with Worker(sync=sync) as worker:
        job = (gossipgrad if sync == "alone" else worker).join(model, optimizer)
        loader = job.loader(DATA, batch_size=4, epochs=3)
        for _ in job.epochs():
            for x, _ in loader:
                step(model, optimizer, x)
        job.finish()
    assert_equal(model, plain)
    assert (model[0].weight.data_ptr() == address) == (sync == "alone")


@pytest.mark.parametrize("accumulate", [1, 2])
def test_averaged_gradients_equal_one_large_batch_with_clipping(accumulate):
    def update(model, optimizer):
        nn.utils.clip_grad_norm_(model.parameters(), 0.1)
        optimizer.step()
        optimizer.zero_grad()

    data, plain = TensorDataset(*DATA[:20]), mlp()
    models, optimizer = [copy.deepcopy(plain) for _ in range(2)], sgd(plain)
    for x, y in DataLoader(data, 4 * accumulate):
        (plain(x) - y).square().mean().backward()
        update(plain, optimizer)

    def script(worker):
        model = models[worker.rank]
        optimizer = sgd(model)
        loader = worker.join(model, optimizer).loader(data, 2, shuffle=False, accumulate=accumulate)
        for x, y in loader:
            ((model(x) - y).square().mean() / loader.batches_in_step).backward()
            if loader.is_last_of_step:
                update(model, optimizer)

    together(script, "gradients")
    assert_equal(*models)
    assert_equal(models[0], plain, atol=1e-6)


@pytest.mark.parametrize("dtype", [torch.float32, torch.bfloat16])
def test_weights_and_running_statistics_mix(dtype):
    models = [mlp(nn.BatchNorm1d(8)).to(dtype) for _ in range(2)]

    def script(worker):
        model = models[worker.rank]
        optimizer = sgd(model)
        for _ in worker.join(model, optimizer).steps(3):
            step(model, optimizer, X.to(dtype) + worker.rank)
        return [tensor["name"] for tensor in worker.plan["buffers"]]

    assert together(script, "none")[0] == ["1.running_mean", "1.running_var"]
    assert_equal(*models)


def test_mixing_below_one_bfloat16_step_adds_up():
    model = nn.Linear(1, 1, bias=False).bfloat16()
    nn.init.ones_(model.weight)
    with Worker(on=dict.fromkeys(range(64), lambda w: w.weights.add_(2**-10))) as worker:
        list(worker.join(model, sgd(model)).steps(64))
    assert model.weight.item() == 1 + 2**-4


def test_an_overflow_on_one_worker_reaches_every_scaler():
    models = [mlp(), mlp()]

    def script(worker):
        model, scaler = models[worker.rank], torch.amp.GradScaler("cpu", init_scale=4.0)
        optimizer = sgd(model)
        for number in worker.join(model, optimizer).steps(3):
            optimizer.zero_grad()
            scaler.scale(model(X).mean() * (torch.inf if (number, worker.rank) == (1, 0) else 1)).backward()
            scaler.step(optimizer)
            scaler.update()
        return scaler.get_scale()

    assert together(script, "gradients") == [2.0, 2.0]
    assert_equal(*models)


def test_a_step_that_the_scaler_skips_is_completed():
    model, scaler = mlp(), torch.amp.GradScaler("cpu")
    optimizer = sgd(model)
    with Worker() as worker:
        for number in worker.join(model, optimizer).steps(3):
            optimizer.zero_grad()
            scaler.scale(model(X).mean() * (torch.inf if number == 1 else 1)).backward()
            scaler.step(optimizer)
            scaler.update()
    assert (len(worker.ops("update")), worker.step) == (0, 3)


def test_unused_parameters_get_the_others_gradient_or_none():
    def script(worker):
        model = nn.ParameterList([torch.ones(2) for _ in range(3)])
        for _ in worker.join(model, sgd(model)).steps(1):
            model[worker.rank].sum().backward()
        return [p.grad if p.grad is None else p.grad.tolist() for p in model]

    assert together(script, "gradients") == [[[0.5, 0.5], [0.5, 0.5], None]] * 2


def test_one_worker_cannot_skip_backward_under_allreduce():
    models = [mlp(), mlp()]

    def script(worker):
        model = models[worker.rank]
        for number in worker.join(model, sgd(model)).steps(3):
            if number + worker.rank > 1:
                model(X).sum().backward()

    with pytest.raises(Error, match="skipped backward"):
        together(script, "gradients")


def test_an_abandoned_exchange_changes_no_weight():
    model = mlp()
    optimizer = sgd(model)
    with Worker(sync="gradients") as worker:
        worker.update_answer = "abandoned"
        for _ in worker.join(model, optimizer).steps(2):
            step(model, optimizer)
    assert_equal(model, mlp())


def twice(model, _):
    model(X).sum().backward()
    model(X).sum().backward()


def reentrant(model, _):
    hidden = checkpoint(model[0], X.clone().requires_grad_(), use_reentrant=True)
    checkpoint(model[1:], hidden, use_reentrant=True).sum().backward()


def lbfgs(model, optimizer):
    def closure():
        optimizer.zero_grad()
        loss = model(X).square().mean()
        loss.backward()
        return loss

    optimizer.step(closure)


@pytest.mark.parametrize("sync", SYNCS)
@pytest.mark.parametrize(("body", "cause"), [(twice, "second loss"), (reentrant, "reentrant"), (lbfgs, "LBFGS")])
def test_several_backward_passes_need_an_algorithm_that_exchanges_weights(sync, body, cause):
    model, plain = mlp(), mlp()
    optimizer = torch.optim.LBFGS(model.parameters())
    body(plain, torch.optim.LBFGS(plain.parameters()))
    with (
        Worker(sync=sync) as worker,
        pytest.raises(Error, match=cause) if sync == "gradients" else contextlib.nullcontext(),
    ):
        for _ in worker.join(model, optimizer).steps(1):
            body(model, optimizer)
        assert_equal(model, plain)


def test_stepping_before_the_last_batch_is_refused_with_averaged_gradients():
    model = mlp()
    optimizer = sgd(model)
    with Worker(sync="gradients") as worker, pytest.raises(Error, match="is_last_of_step"):
        for x, _ in worker.join(model, optimizer).loader(DATA, 2, accumulate=2):
            step(model, optimizer, x)


@pytest.mark.parametrize("sync", SYNCS)
def test_attention_checkpointing_tied_weights_and_two_optimizers(sync):
    def train(worker):
        torch.manual_seed(0)
        model = nn.Sequential(nn.Embedding(5, 4), nn.TransformerEncoderLayer(4, 2, 8, 0.0), nn.Linear(4, 5, bias=False))
        model[2].weight = model[0].weight
        optimizers = [sgd(model[0]), torch.optim.Adam(model[1].parameters())]
        for _ in worker.join(model, optimizers).steps(2) if worker else range(2):
            model.zero_grad()
            checkpoint(model, torch.arange(5), use_reentrant=False).square().mean().backward()
            for optimizer in optimizers:
                optimizer.step()
        return model

    with Worker(sync=sync) as worker:
        assert_equal(train(worker), train(None))
    assert "2.weight" not in [tensor["name"] for tensor in worker.plan["weights"]]


@pytest.mark.parametrize("sync", ["none", "gradients"])
def test_a_compiled_model_keeps_its_names(sync):
    inner, plain, saved = mlp(), mlp(), {}
    model, optimizer = torch.compile(inner, backend="aot_eager", fullgraph=True), sgd(inner)
    with Worker(sync=sync, on={"done": lambda w: saved.update(file=w.get_state("whole"))}) as worker:
        for _ in worker.join(model, optimizer).steps(2):
            step(model, optimizer)
            step(plain, sgd(plain))
    assert worker.plan["weights"][0]["name"] == "0.weight"
    torch.testing.assert_close(safetensors.load(bytearray(saved["file"]))[0], dict(plain.state_dict()))


def test_autocast_and_autograd_notice_a_mix():
    model = mlp()
    with Worker(on={1: lambda w: w.weights.zero_()}) as worker, torch.autocast("cpu"):
        outputs = [model(X).sum() for _ in worker.join(model, sgd(model)).steps(2)]
    assert outputs[0] != 0 == outputs[1]
    with Worker() as worker:
        outputs = [model(X).sum() for _ in worker.join(model, sgd(model)).steps(2)]
    with pytest.raises(RuntimeError, match="modified by an inplace operation"):
        outputs[0].backward()


def test_strides_stay_and_a_saved_tensor_is_small():
    model = nn.Sequential(nn.Conv2d(3, 4, 2), nn.Linear(200, 200)).to(memory_format=torch.channels_last)
    before, file = copy.deepcopy(model), io.BytesIO()
    with Worker() as worker:
        list(worker.join(model, sgd(model)).steps(1))
    assert_equal(model, before)
    assert model[0].weight.stride() == before[0].weight.stride()
    torch.save(model[0].weight, file)
    assert file.tell() < 4000


def test_frozen_parameters_are_only_checksummed():
    def plan(value):
        model = mlp()
        nn.init.constant_(model[0].requires_grad_(False).bias, value)
        with Worker(on={0: lambda w: w.plan.update(checksum=w.get_state("checksum"))}) as worker:
            list(worker.join(model, sgd(model)).steps(1))
        return worker.plan

    assert [tensor["name"] for tensor in plan(0)["weights"]] == ["2.weight", "2.bias"]
    assert plan(0)["checksum"] == plan(0)["checksum"] != plan(1)["checksum"]


@pytest.mark.parametrize(
    ("change", "cause"),
    [
        (lambda m, _: m.load_state_dict(mlp().state_dict(), assign=True), r"0\.weight was .* replaced"),
        (lambda m, _: m.to(torch.float16), r"2\.weight left the memory"),
        (lambda m, _: m[0].bias.requires_grad_(), r"0\.bias was unfrozen"),
        (lambda m, _: m.append(nn.Linear(1, 1)), r"3\.weight was added"),
        (lambda _, o: o.add_param_group({"params": [torch.ones(7)]}), r"shape \[7\] that is not in the model"),
    ],
)
def test_changes_during_training_are_named(change, cause):
    model = mlp()
    model[0].requires_grad_(False)
    optimizer = sgd(model)
    with Worker() as worker, pytest.raises(Error, match=cause):
        for _ in worker.join(model, optimizer).steps(2):
            change(model, optimizer)


def test_freezing_and_unfreezing_inside_the_loop_works():
    model = mlp()
    optimizer = sgd(model)
    with Worker(sync="gradients") as worker:
        for number in worker.join(model, optimizer).steps(2):
            model[0].requires_grad_(number == 1)
            step(model, optimizer)
            assert torch.equal(model[0].bias, mlp()[0].bias) == (number == 0)


def aliased():
    model = nn.Sequential(nn.Linear(2, 2), nn.Linear(2, 2))
    model[1].weight.data = model[0].weight.data
    return model


@pytest.mark.parametrize(
    ("make", "cause"),
    [
        (lambda: mlp(nn.SyncBatchNorm(8)), "1 is a SyncBatchNorm"),
        (lambda: mlp(nn.LazyLinear(8)), "1.weight .* one forward pass"),
        (lambda: mlp().double(), "0.weight is torch.float64"),
        (lambda: mlp().to("meta"), "meta device"),
        (lambda: mlp().requires_grad_(False), "no parameter with requires_grad"),
        (lambda: nn.Sequential(nn.Embedding(3, 3, sparse=True)), "0 has sparse gradients"),
        (aliased, "on the same memory"),
    ],
)
def test_models_that_cannot_train_are_refused_at_the_start(make, cause):
    model = make()
    with Worker(sync="gradients") as worker, pytest.raises(Error, match=cause):
        next(worker.join(model, sgd(model)).steps(1))
    assert not worker.requests


def test_the_first_fsdp_is_refused():
    from torch.distributed.fsdp import FullyShardedDataParallel

    model = FullyShardedDataParallel.__new__(FullyShardedDataParallel)  # a real one needs a process group
    nn.Module.__init__(model)
    model.training_state, model._fsdp_wrapped_module = None, mlp()
    with pytest.raises(Error, match="fully_shard"):
        next(gossipgrad.join(model, sgd(mlp())).steps(1))


def test_a_parameter_that_moves_in_the_last_step_of_a_long_run_is_noticed():
    model = mlp()
    with Worker() as worker, pytest.raises(Error, match="left the memory"):
        for number in worker.join(model, sgd(model)).steps(20, epochs=1):
            if number == 19:
                model[0].weight.data = model[0].weight.detach().clone()


def test_averaged_keeps_the_mean_and_undoes_the_scripts_changes():
    def script(worker):
        model = nn.Linear(1, 1, bias=False)
        job = worker.join(model, sgd(model))
        for _ in job.steps(1):
            nn.init.constant_(model.weight, worker.rank)
            with job.averaged():
                inside = model.weight.item()
                nn.init.constant_(model.weight, 7)
            after = model.weight.item()
        return inside, after

    assert together(script, "none") == [(0.5, 0.5), (0.5, 0.5)]


def test_averaged_warns_when_alone_and_refuses_training():
    model = mlp()
    with Worker(size=2) as worker:
        job = worker.join(model, sgd(model))
        steps = job.steps(3)
        next(steps)
        with pytest.warns(match="nobody else came"), job.averaged(), pytest.raises(Error, match="inside `with"):
            next(steps)
        job.finish()
    assert "own weights, not the mean" in worker.ops("finish")[0]["warnings"][0]
