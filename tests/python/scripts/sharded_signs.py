# SPDX-License-Identifier: Apache-2.0
"""sharded_signs.py STORE: three FSDP processes compare sign-mean's kernel with torch's operations on a whole model."""

import copy
import datetime
import itertools
import os
import sys
from pathlib import Path
from unittest import mock

import devices
import job_gpu
import pytest
import torch
import torch.distributed as dist
from sharded_codec import PROCESSES, make, shard
from torch.distributed.device_mesh import init_device_mesh

from gossipgrad import ScriptWarning
from gossipgrad._base import staging
from gossipgrad._base.dtensor import local, part_of
from gossipgrad._exchange import signs

sys.path.append(str(Path(__file__).parent.parent))
from codec_tools import replica_of

EXACT_BLOCKS = 3


def layout_of(model):
    segments = []
    offset = 0
    blocks = 0
    for weight in model.parameters():
        for begin, end in itertools.pairwise([0, *signs.cuts(weight), weight.numel()]):
            segments.append([offset + begin, end - begin, blocks])
            blocks += len(range(begin, end, 256))
        offset += weight.numel()
    return {"segments": segments, "blocks": blocks, "exact_blocks": EXACT_BLOCKS}


def attach(replica, layout):
    slots = os.memfd_create("slots")
    os.ftruncate(slots, 2 * (72 * layout["blocks"] + 512 * EXACT_BLOCKS))
    return signs.Signs(replica, layout, slots)


def answer(side, seed):
    random = torch.Generator().manual_seed(seed)
    records, exact = side._answer_slot
    records.random_(generator=random).view(torch.float32)[:, -2:] = 0.5
    exact.normal_(generator=random)


@torch.no_grad()
def compare(plain, sharded):
    layout = layout_of(sharded)
    whole, own = replica_of(plain), replica_of(sharded)
    with (
        mock.patch.object(whole.model.group, "gather", lambda failure: [failure, "no C compiler"]),
        pytest.warns(ScriptWarning, match="slower steps.*no C compiler"),
    ):
        expected = attach(whole, layout)
    found = attach(own, layout)
    halves = [0, layout["blocks"] // 2], [layout["blocks"] // 2, layout["blocks"]]
    for step in range(5):
        for weight, part in zip(plain.parameters(), sharded.parameters(), strict=True):
            local(part).copy_(part_of(weight.add_(torch.randn_like(weight)), part))
        if has_moved := step < 4:
            sharded[-1].weight.data = sharded[-1].weight.clone()
        # The kernel knows no float64, so torch takes that step on the same state.
        iterates = {"3.weight": [sharded[-1].weight.double()]} if step == 2 else {}
        own.followers = mock.Mock(return_value=({}, iterates))
        keys = {"action": "step", "decay": 0.9, "pull": 0.25, "renews": step < 3, "unites": False}
        for side in (expected, found):
            answer(side, step)
            before = devices.counts()
            side.serve({**keys, "answered": halves[step % 2], "sent": halves[1 - step % 2]})
            counts = devices.counts() - before
            assert bool(counts["kernels"]) == (side is found and not iterates)
            uploads_table = has_moved and counts["kernels"] > 0
            assert 1 <= counts["stalls"] <= 1 + uploads_table, (step, counts)
        for weight, part in zip(plain.parameters(), sharded.parameters(), strict=True):
            assert local(part).allclose(part_of(weight, part), atol=0.01)
        for blocks in (slice(run.start, run.stop) for run in found._runs):
            assert found._own_slot.records[blocks].equal(expected._own_slot.records[blocks])
            assert found._own_slot.exact[blocks].equal(expected._own_slot.exact[blocks])
    found.close()
    expected.close()
    assert not devices.counts()["registered_bytes"]


def main(rank):
    torch.manual_seed(0)
    os.environ["LOCAL_RANK"] = str(rank)
    device = job_gpu.select(has_triton=True)
    dist.init_process_group("nccl", f"file://{sys.argv[1]}", datetime.timedelta(seconds=100), PROCESSES, rank)
    plain = make([(7,), (2, 333), (100, 37), (8, 5, 3, 3)], torch.float32)
    plain.to(device, memory_format=torch.channels_last)
    sharded = shard(copy.deepcopy(plain), init_device_mesh("cuda", (PROCESSES,)))
    job_gpu.await_sign_kernel(device)
    signs._FUSED_ROWS = 3
    staging._DEVICE_PIECE = 512
    compare(plain, sharded)
    dist.destroy_process_group()


if __name__ == "__main__":
    torch.multiprocessing.start_processes(main, nprocs=PROCESSES, start_method="fork")
