# SPDX-License-Identifier: Apache-2.0
"""Programs that reduce their gradients with gossipgrad.distributed. Torch's collectives are the oracle.

    by_hand.py OUT NAME...

Rank 0 writes to OUT what each case has returned on each rank, and what the ranks have printed.
"""

import contextlib
import datetime
import io
import itertools
import json
import math
import sys
import time
import weakref
from pathlib import Path
from unittest import mock

import devices
import pytest
import torch
import torch.distributed as dist
from devices import DEVICE, randn
from torch import nn
from unchanged import Run, is_common

import gossipgrad
import gossipgrad.distributed as ours
from gossipgrad._compression.by_hand import link
from gossipgrad._compression.transport import pipeline

SUM, AVG = dist.ReduceOp.SUM, dist.ReduceOp.AVG
MATRIX, FLAT = (128, 300), (70_004,)
CASES = []


def case(function):
    CASES.append(function.__name__)
    return function


def start(module, scatters, gradients, op=SUM, group=None, async_op=True):
    """Returns the output and the work."""
    if not scatters:
        output = gradients.clone()
        return output, module.all_reduce(output, op, group, async_op)
    output = gradients.new_empty(len(gradients) // dist.get_world_size(group), *gradients.shape[1:])
    return output, module.reduce_scatter_tensor(output, gradients, op, group, async_op)


def reduced(*args, **options):
    output, work = start(*args, **options, async_op=False)
    assert work is None
    return output


def error(found, expected):
    return float((found.double() - expected).norm() / expected.double().norm())


def errors(group=None):
    gradients = randn(96, 300)
    found = []
    for scatters in False, True:
        (output,) = start(ours, scatters, gradients, group=group)[1].get_future().wait()
        found.append(error(output, reduced(dist, scatters, gradients, group=group)))
    return found


def is_coded(group=None):
    return all(0.03 < each < 0.2 for each in errors(group))


@case
def shapes_types_and_operations():
    shapes = MATRIX, FLAT, (4, 70, 90), (8, 64, 48), (64, 32, 3, 3)
    dtypes = itertools.cycle([torch.float32, torch.bfloat16, torch.float16])
    for shape, scatters, op in itertools.product(shapes, (False, True), (SUM, AVG)):
        gradients = randn(shape).to(next(dtypes))
        kept = gradients.clone()
        found = reduced(ours, scatters, gradients, op)
        expected = reduced(dist, scatters, gradients.float()) / (dist.get_world_size() if op == AVG else 1)
        least, most = (0.004, 0.02) if shape == FLAT else (0.03, 0.2)
        assert least < error(found, expected) < most, (shape, scatters, op, error(found, expected))
        assert gradients.equal(kept)
        assert scatters or is_common([found])


@case
def noise_has_no_bias_and_no_memory():
    gradients = randn(MATRIX)
    for scatters in False, True:
        expected = reduced(dist, scatters, gradients)
        found = [reduced(ours, scatters, gradients) for _ in range(16)]
        gain = error(found[0], expected) / error(sum(found) / 16, expected)
        assert 3.5 < gain < 4.5, gain  # Feedback would gain more, and repeated noise nothing.


@case
def small_rows_and_zeros_keep_their_size():
    gradients = randn(8, 66, 192)
    gradients[:, 0::3] = 0
    gradients[:, 1::3] *= 1e-6
    for given, scatters in itertools.product((gradients, gradients.flatten()), (False, True)):
        found, expected = (reduced(module, scatters, given).view(-1, 3, 192) for module in (ours, dist))
        assert not found[:, 0].any()
        assert error(found[:, 1], expected[:, 1]) < 0.2


@case
def overflows_arrive():
    for shape, scatters in itertools.product((MATRIX, FLAT), (False, True)):
        one = randn(shape)
        if dist.get_rank() == 1:
            one.view(-1)[0] = math.inf
        large = torch.full(shape, 60_000, dtype=torch.float16, device=DEVICE)
        for gradients in one, large:
            found, expected = (reduced(module, scatters, gradients).isfinite() for module in (ours, dist))
            assert found.all() == expected.all()
            assert not found[~expected].any()
        assert reduced(ours, scatters, large, AVG).isfinite().all()


@case
def other_calls_are_torchs():
    matrix = randn(MATRIX)
    calls = [(each, SUM) for each in (randn(8, 8), randn(50_000), matrix.double(), matrix.long())]
    for (gradients, op), scatters in itertools.product([*calls, (matrix, dist.ReduceOp.MAX)], (False, True)):
        (found,) = start(ours, scatters, gradients, op)[1].get_future().wait()
        assert found.equal(reduced(dist, scatters, gradients, op))
    expected = reduced(dist, False, matrix)
    if not devices.ON_GPU:  # NCCL takes no sparse tensors.
        assert error(reduced(ours, False, matrix.to_sparse(1)).to_dense(), expected) < 1e-6
    with dist._coalescing_manager():
        ours.all_reduce(matrix)
    assert error(matrix, expected) < 1e-6


@case
def views_and_modes():
    for mode in torch.enable_grad(), torch.inference_mode(), torch.autocast(DEVICE):
        with mode:
            whole = randn(MATRIX)
            expected = reduced(dist, True, whole)
            own = whole.chunk(dist.get_world_size())[dist.get_rank()]
            ours.reduce_scatter_single(output=own, input=whole)
            assert error(own, expected) < 0.2
            kept = whole.clone()
            ours.all_reduce(nn.Parameter(whole.T[::2]))
            assert error(whole[:, ::2], reduced(dist, False, kept)[:, ::2]) < 0.2
            assert whole[:, 1::2].equal(kept[:, 1::2])


def compiled():
    def step(gradients):
        doubled = 2 * gradients
        ours.all_reduce(doubled, async_op=True).get_future().wait()
        return doubled / 2

    gradients = randn(MATRIX)
    assert 0.03 < error(torch.compile(step, backend="eager")(gradients), reduced(dist, False, gradients)) < 0.2


@case
def many_calls_among_the_programs_own():
    calls = []
    for index in range(18):
        gradients = randn((MATRIX, FLAT, (8,))[index % 3])
        calls.append([start(module, index % 2, gradients) for module in (ours, dist)])
    calls[-1][0][1].wait()
    calls[-1][0][0].cpu()  # On a GPU, only the stream has waited.
    assert all(work.is_completed() for (_, work), _ in calls)
    for (found, _), (expected, work) in calls:
        work.wait()
        assert error(found, expected) < 0.2


@case
def a_call_runs_beside_the_program():
    """Rank 0 begins before the others, and does not wait until they are done."""
    assert is_coded()
    for scatters in False, True:
        if dist.get_rank() == 0:
            _, work = start(ours, scatters, randn(MATRIX))
            assert isinstance(work, dist.Work) and not work.is_completed() and not work.get_future().done()
            with pytest.raises(RuntimeError, match="timed out"):
                work.wait(datetime.timedelta(milliseconds=1))
        dist.barrier()
        if dist.get_rank() != 0:
            _, work = start(ours, scatters, randn(MATRIX))
            work.wait()
        dist.barrier()
        assert work.wait()


@case
def a_callback_may_reduce():
    _, work = start(ours, False, randn(MATRIX))
    assert is_common([work.get_future().then(lambda _: reduced(ours, False, randn(MATRIX))).wait()])


@case
def tensors_are_freed():
    gradients = randn(MATRIX)
    storage = weakref.ref(gradients.untyped_storage())
    ours.all_reduce(gradients)
    assert storage() is not None
    del gradients
    assert is_coded()
    assert storage() is None


@case
def some_of_the_ranks():
    for members in [0, 2], [1, 2, 3], [0, 1, 2, 3]:
        group = dist.new_group(members)
        if dist.get_rank() in members:
            assert is_coded(group)
        else:
            assert ours.all_reduce(randn(MATRIX), group=group, async_op=True) is None


@case
def a_failure_reaches_every_kind_of_wait():
    group = dist.new_group()
    assert is_coded(group)
    with mock.patch.object(pipeline.RowOrder, "outgoing", side_effect=RuntimeError("peer is gone")):
        _, work = start(ours, False, randn(MATRIX), group=group)
        for wait in work.wait, work.get_future().wait, lambda: torch.futures.wait_all([work.get_future()]):
            with pytest.raises(RuntimeError, match="peer is gone"):
                wait()
    with pytest.raises(RuntimeError, match="peer is gone"):
        errors(group)


@case
def mistakes_are_refused():
    with mock.patch.object(dist, "all_reduce", ours.all_reduce), pytest.raises(gossipgrad.UsageError, match="noise"):
        dist.all_reduce(randn(MATRIX))
    with pytest.raises(TypeError, match="Tensor"):
        ours.all_reduce([randn(MATRIX)])
    with pytest.raises(TypeError, match="asinc"):
        ours.all_reduce(randn(MATRIX), asinc=True)


def learns(module=ours):
    def step():
        run.backward()
        for work in [module.all_reduce(each.grad, async_op=True) for each in run.model.parameters()]:
            work.wait()
        run.optimizer.step()

    torch.manual_seed(0)
    model = nn.Sequential(nn.Linear(16, 128), nn.Tanh(), nn.Linear(128, 128), nn.Tanh(), nn.Linear(128, 4))
    run = Run(model, wrap=lambda model: model)
    return [run.train(step, 20).figure()]


def learns_as_with_torch():
    assert 0 < abs(learns(dist)[0] / learns()[0] - 1) < 0.05


def errors_with(variables):
    with mock.patch.dict("os.environ", variables):
        return errors(dist.new_group())


def by_default():
    return errors_with({"GOSSIPGRAD_DDP": ""})


def off_on_one_rank():
    return errors_with({"GOSSIPGRAD_DDP": "off"} if dist.get_rank() == 1 else {})


def two_bits_on_one_rank():
    return errors_with({"GOSSIPGRAD_BITS": "2"} if dist.get_rank() == 1 else {})


def fast_link():
    with mock.patch.dict(link.FAST_GBITS, cpu=1e-5):
        return by_default()


def sent_bits():
    """Returns the bits that this machine's interface sends for a value, in each of the two collectives."""

    def sent():
        dist.barrier()
        count = int(Path("/proc/self/net/dev").read_text().split("eth0:")[1].split()[8])
        dist.barrier()
        return count

    assert is_coded()
    gradients = randn(4, 512, 512)
    found = []
    for scatters in False, True:
        before = sent()
        reduced(ours, scatters, gradients)
        found.append(8 * (sent() - before) / gradients.numel())
    return found


def main():
    devices.init_process_group(timeout=datetime.timedelta(seconds=120))
    results = {}
    for name in sys.argv[2:]:
        torch.manual_seed(dist.get_rank())
        with contextlib.redirect_stderr(io.StringIO()) as said:
            figures = globals()[name]()
        found = [None] * dist.get_world_size()
        dist.all_gather_object(found, (figures or [], said.getvalue()))
        results[name] = {"figures": [x for own, _ in found for x in own], "said": "".join(text for _, text in found)}
        if dist.get_rank() == 0:
            print(name, results[name], flush=True)
            Path(sys.argv[1]).write_text(json.dumps(results))
    time.sleep(0.2)  # As in unchanged.py, for torch 2.4.
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
