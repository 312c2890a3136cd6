# SPDX-License-Identifier: Apache-2.0
"""sharded_codec.py STORE: three FSDP processes compare their codec with that of an unsharded copy of the model."""

import copy
import datetime
import os
import sys
from pathlib import Path

import torch
import torch.distributed as dist
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard

from gossipgrad._base import staging
from gossipgrad._base.dtensor import gathered
from gossipgrad._exchange.codec import Codec

sys.path.append(str(Path(__file__).parent.parent))
from codec_tools import Kernels, replica_of

PROCESSES = 3


def make(shapes, dtype):
    layers = torch.nn.Sequential(*(torch.nn.Module() for _ in shapes))
    for layer, shape in zip(layers, shapes, strict=True):
        layer.weight = torch.nn.Parameter(torch.randn(shape).to(dtype))
    return layers


def shard(model, mesh):
    """The last weight stays whole in every process."""
    return fully_shard(model, mesh=mesh, ignored_params={model[-1].weight})


def codec_of(model, encoding, cut=0):
    size = sum(weight.numel() for weight in model.parameters())
    return Codec(replica_of(model), [(cut, size), (0, cut or size)], encoding, 1, 0)


def compare(mesh, dtype, encoding):
    # Shards that end inside a block, at its end, several in one block, and an empty one.
    shapes = [(100, 37), (7,), (96, 64), (2, 333), (40, 5), (50, 41)]
    plain, partner = make(shapes, dtype), make(shapes, dtype)
    sharded = shard(copy.deepcopy(plain), mesh)
    one, group, other = (codec_of(model, encoding, cut=1001) for model in (plain, sharded, partner))
    for fragment in [0, 1] * 3:
        expected, own, theirs = (torch.zeros(one.sizes[fragment], dtype=torch.uint8) for _ in range(3))
        other.encode(fragment, 7, theirs)
        own.fill_(255)
        for codec, message in ((one, expected), (group, own)):
            codec.encode(fragment, 5, message)
            codec.mix(fragment, theirs, message)
        if dist.get_rank() == 0:
            assert own[64:].equal(expected[64:])
            torch.testing.assert_close(*(m[:64].view(torch.float32) for m in (own, expected)), rtol=0.02, atol=0)
        for weight, part in zip(plain.parameters(), sharded.parameters(), strict=True):
            error = 0 if dtype == torch.float32 else 0.04  # the noise of the rounding differs
            torch.testing.assert_close(gathered(part), weight.detach(), rtol=error, atol=error)
            weight.data.copy_(gathered(part))
    whole = [torch.empty_like(sharded[-1].weight) for _ in range(PROCESSES)]
    dist.all_gather(whole, sharded[-1].weight.detach())
    assert all(each.equal(whole[0]) for each in whole)


def count(mesh, tensors, dtype, encoding):
    codec = codec_of(shard(make([(33, 31), (50,)] * (tensors // 2), dtype), mesh), encoding)
    message = torch.zeros(codec.sizes[0], dtype=torch.uint8)
    with Kernels() as kernels:
        codec.encode(0, 0, message)
        codec.mix(0, message, message)
    assert kernels.collectives == ["allreduce_"] * (1 + (encoding == "int8")) + ["reduce_"], kernels.collectives[:9]
    return kernels.count


def main(rank):
    torch.manual_seed(0)
    os.environ["GLOO_SOCKET_IFNAME"] = "lo"
    dist.init_process_group("gloo", f"file://{sys.argv[1]}", datetime.timedelta(seconds=100), PROCESSES, rank)
    mesh = init_device_mesh("cpu", (PROCESSES,))
    cases = [(torch.float32, "fp32"), (torch.float32, "int8"), (torch.bfloat16, "fp32"), (torch.bfloat16, "int8")]
    for case in cases:
        few, many = (count(mesh, tensors, *case) for tensors in (30, 300))
        assert few == many < 160, (few, many)
    staging._HOST_PIECE = 1024
    for case in cases:
        compare(mesh, *case)
    dist.destroy_process_group()


if __name__ == "__main__":
    torch.multiprocessing.start_processes(main, nprocs=PROCESSES, start_method="fork")
