# SPDX-License-Identifier: Apache-2.0
"""Tests the mock itself, on two ranks: planted.py OUT NAME...

A mistake runs in its corrected form, which must give no finding, and then as it is. Rank 0 writes the kinds of its
findings to OUT. The other functions assert for themselves.
"""

import json
import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

import devices
import pytest
import torch
import torch.distributed as dist
from devices import mock_cuda

from gossipgrad._coded.kernels import kernels_for
from gossipgrad._coded.tiles import Matrix, Table, longest_message, split

MISTAKES = {}
KINDS = "race", "context", "compiler", "fault", "gap"


def mistake(kind):
    def register(function):
        MISTAKES[function.__name__] = kind
        return function

    return register


def ones(count=8):
    return torch.ones(count, device="cuda")


@mistake("race")
def missing_wait(is_right):
    values = ones()
    side = torch.cuda.Stream()
    if is_right:
        side.wait_stream(torch.cuda.current_stream())
    with side:
        values.sum()


@mistake("race")
def reused_block(is_right):
    values = ones()
    side = torch.cuda.Stream()
    side.wait_stream(torch.cuda.current_stream())
    with side:
        values.mean()
    if is_right:
        values.record_stream(side)
    del values
    ones()


@mistake("race")
def write_under_an_upload(is_right):
    values = torch.ones(8, pin_memory=True)
    values.to("cuda", non_blocking=not is_right)
    values.zero_()


@mistake("race")
def only_another_thread_has_waited(is_right):
    values = ones()
    event = torch.cuda.current_stream().record_event()
    unseen = threading.Lock()  # It fixes the order that would otherwise be luck.
    unseen.acquire()
    with ThreadPoolExecutor(1) as thread:
        waited = thread.submit(lambda: [event.synchronize(), unseen.release()])
        assert unseen.acquire(timeout=60)
        if is_right:
            waited.result()
        with torch.cuda.Stream():
            values.neg()


@mistake("race")
def collective_that_is_not_awaited(is_right):
    values = ones()
    work = dist.all_reduce(values, async_op=True)
    if is_right:
        work.wait()
    values.sum()


@mistake("compiler")
def variant_that_is_not_compiled(is_right):
    values = ones(4096)
    codec = kernels_for(values.device)
    codec.compile_kernels(values.dtype, 4)
    bits = 4 if is_right else 2
    parts = split([Matrix(64, 64)], 1, bits)
    codec.encode(Table(parts, bits, longest_message(parts, bits), values.device), 0, values, None, None)


@mistake("compiler")
def wait_for_the_compiler(is_right):
    if not is_right:
        with mock.patch.dict(os.environ, MOCK_CUDA_HANG_SECONDS="0"), mock_cuda.compiler.held():
            kernels_for(ones().device).compile_kernels(torch.float16, 1)
    kernels_for(ones().device).compile_kernels(torch.float16, 8)


@mistake("context")
def wrong_gpu(is_right):
    torch.ones(1, device=dist.get_rank() if is_right else 1 - dist.get_rank())


def misordered_communicators():
    groups = [dist.new_group(), dist.new_group()]
    for group in groups:
        dist.all_reduce(ones(), group=group)
    os.environ["MOCK_CUDA_HANG_SECONDS"] = "0.2"
    for group in reversed(groups) if dist.get_rank() else groups:
        dist.all_reduce(ones(), group=group, async_op=True)


def different_collectives():
    dist.all_reduce(ones(8 + dist.get_rank()))


def early_read():
    values = ones().to("cpu", non_blocking=True)
    assert values.isnan().all()
    torch.cuda.synchronize()
    assert values.sum() == 8


def mixed_devices():
    assert (ones() + torch.ones(())).sum() == 16
    with pytest.raises(RuntimeError, match="same device"):
        ones() + torch.ones(8)


def each_wait_counts_once():
    def waits(action):
        values = ones(1)
        before = mock_cuda.count("waits")
        action(values)
        return mock_cuda.count("waits") - before

    assert waits(torch.neg) == 0
    for action in (float, torch.nonzero, torch.Tensor.tolist, lambda values: values.new_tensor([1])):
        assert waits(action) == 1, action


def communicators_take_memory():
    values = ones()
    free = torch.cuda.mem_get_info()[0]
    with mock.patch.dict(os.environ, MOCK_CUDA_COMMUNICATOR_MB="300"):
        group = dist.new_group()
        dist.all_reduce(values, group=group)
    with pytest.raises(torch.OutOfMemoryError):
        torch.empty(free - 10**8, dtype=torch.uint8, device="cuda")
    dist.destroy_process_group(group)
    torch.empty(free - 10**8, dtype=torch.uint8, device="cuda")


def uneven_and_grouped_transfers():
    rank = dist.get_rank()
    received = ones(2 + 2 * rank)
    dist.all_to_all_single(received, torch.arange(3.0, device="cuda") + 10 * rank, [1 + rank] * 2, [1, 2])
    assert received.tolist() == [[0, 10], [1, 2, 11, 12]][rank]
    received = ones()
    transfers = [dist.P2POp(dist.irecv, received, 1 - rank), dist.P2POp(dist.isend, ones() * (5 + rank), 1 - rank)]
    for work in dist.batch_isend_irecv(transfers):
        work.wait()
    assert received.tolist() == [6 - rank] * 8


def link_time():
    """A call sends for 10 ms and travels for 30. The GPU is busy for a day first, so the host's speed is irrelevant."""

    def milliseconds(groups):
        dist.all_reduce(ones())  # Both ranks' streams leave it at the same time.
        begin = mock_cuda.compute_for(0)
        for work in [dist.all_to_all_single(ones(2500), ones(2500), group=each, async_op=True) for each in groups]:
            work.wait()
        return 1000 * (mock_cuda.compute_for(0) - begin)

    first = dist.new_group()
    second = dist.new_group()
    milliseconds([first, second])
    os.environ.update(MOCK_CUDA_LINK_MBIT="4", MOCK_CUDA_DELAY_MS="30")
    mock_cuda.compute_for(86_400)
    assert milliseconds([first, first]) == pytest.approx(80)
    assert milliseconds([first, second]) == pytest.approx(50)


def findings_of(function, is_right):
    before = {kind: mock_cuda.count(kind) for kind in KINDS}
    function(is_right)
    torch.cuda.synchronize()
    return [kind for kind in KINDS if mock_cuda.count(kind) > before[kind]]


def main():
    devices.init_process_group()
    results = {}
    for name in sys.argv[2:]:
        function = globals()[name]
        results[name] = [findings_of(function, True), findings_of(function, False)] if name in MISTAKES else function()
    if dist.get_rank() == 0:
        Path(sys.argv[1]).write_text(json.dumps(results))
    os._exit(0)  # An orderly end would wait for the GPU of link_time().


if __name__ == "__main__":
    main()
