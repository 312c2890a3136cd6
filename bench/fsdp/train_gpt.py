# SPDX-License-Identifier: Apache-2.0
"""Trains the GPT of bench/coded under FSDP2, with torchrun or ggrun. Rank 0 writes its figures as JSON."""

import argparse
import importlib
import itertools
import json
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor, nn
from torch.distributed.fsdp import MixedPrecisionPolicy, fully_shard
from torch.nn import functional

from gossipgrad._ddp import hooks

sys.path.append(str(Path(__file__).resolve().parents[1] / "coded"))
recipe = importlib.import_module("steps_needed")
gpt = recipe.models.gpt

PADDING_SECONDS = 2.0
PARAMETERS = sum(each.numel() for each in gpt.GPT(width=recipe.WIDTH).parameters())
EVALUATED_STEPS = range(270, 331, 15)
SENT_BYTES = Path("/sys/class/net/eth0/statistics/tx_bytes")


def padded_model(seconds: float) -> Any:
    """Each layer sleeps in proportion to its weights, twice as long in the backward pass."""
    torch.manual_seed(1)
    model = gpt.GPT(width=recipe.WIDTH)

    def pad(layer: Any, _: object, output: Any) -> None:
        share = seconds * layer.weight.numel() / PARAMETERS
        time.sleep(share / 3)
        output.register_hook(lambda _: time.sleep(share * 2 / 3))

    for layer in model.modules():
        if isinstance(layer, nn.Linear):
            layer.register_forward_hook(pad)
    return model


def compute_in_float32(layer: nn.Module) -> None:
    """The weights travel in bfloat16, in which most CPUs multiply slowly."""
    own: Any = layer
    if isinstance(layer, nn.Linear):
        own.forward = lambda x: functional.linear(x, own.weight.float(), own.bias.float())
    elif isinstance(layer, nn.LayerNorm):
        own.forward = lambda x: functional.layer_norm(x, x.shape[-1:], own.weight.float(), own.bias.float())
    elif isinstance(layer, nn.Embedding):
        own.forward = lambda x: functional.embedding(x, own.weight.float())


def own_rows(rows: Tensor) -> Tensor:
    return rows.chunk(dist.get_world_size())[dist.get_rank()]


def train(model: Any, seed: int) -> Iterator[Tensor]:
    """Shards the model, and yields this rank's shards after each step."""
    model.apply(compute_in_float32)
    mesh = dist.device_mesh.init_device_mesh("cpu", (dist.get_world_size(),))
    policy = MixedPrecisionPolicy(torch.bfloat16, torch.float32, cast_forward_inputs=False)
    for module in (*model.blocks, model):
        fully_shard(module, mesh=mesh, mp_policy=policy)
    weights = list(model.parameters())
    optimizer = torch.optim.AdamW(weights, betas=(0.9, 0.95), weight_decay=0.1, fused=True)
    for step, rows in enumerate(recipe.batches(seed), 1):
        optimizer.param_groups[0]["lr"] = recipe.RATE * min(1, step / recipe.WARM_UP_STEPS)
        optimizer.zero_grad()
        model(own_rows(rows)).backward()
        nn.utils.clip_grad_norm_(weights, 1, foreach=True)
        optimizer.step()
        with torch.no_grad():
            shards = nn.utils.parameters_to_vector(each.to_local() for each in weights)
        yield shards


@torch.no_grad()
def loss_of(shards: Tensor) -> float:
    """Every rank must call this. It evaluates a model without FSDP, as one would a checkpoint."""
    size = dist.get_world_size()
    gathered = shards.new_empty(size, len(shards))
    dist.all_gather(list(gathered), shards)
    model = gpt.GPT(width=recipe.WIDTH)
    pieces = torch.split(gathered, [each.numel() // size for each in model.parameters()], 1)
    nn.utils.vector_to_parameters(torch.cat([piece.flatten() for piece in pieces]), model.parameters())
    loss = model(own_rows(gpt.draw(recipe.models.text()[1], recipe.VALIDATION_ROWS, 0)))
    dist.all_reduce(loss)
    return float(loss) / size


def losses(seed: int) -> dict[str, float]:
    """Returns the loss of the running average by step. "last" is that of the weights themselves at equal steps."""
    torch.manual_seed(seed)
    plain, to_average = itertools.tee(train(gpt.GPT(width=recipe.WIDTH), seed))
    found = {}
    for step, shards, average in zip(range(1, EVALUATED_STEPS.stop), plain, recipe.averaged(to_average), strict=False):
        if step in EVALUATED_STEPS:
            found[str(step)] = loss_of(average)
        if step == recipe.DDP_STEPS:
            found["last"] = loss_of(shards)
    if dist.get_rank() == 0:
        print(f"seed {seed}: {found}", flush=True)
    return found


def chosen_bits() -> int | None:
    training = hooks.program.compression.training
    return training.bits if training.has_begun else None


def timings(count: int) -> dict[str, Any]:
    """Returns each step's seconds, its gradients' width, and what this machine has sent in it."""
    steps = train(padded_model(PADDING_SECONDS), 1)
    found: dict[str, Any] = {"parameters": PARAMETERS, "seconds": [], "bytes": [], "bits": []}
    dist.barrier()
    for _ in range(count):
        begin = time.monotonic()
        sent = int(SENT_BYTES.read_text())
        found["bits"].append(chosen_bits())
        next(steps)
        found["bytes"].append(int(SENT_BYTES.read_text()) - sent)
        found["seconds"].append(round(time.monotonic() - begin, 3))
    return found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("out", type=Path)
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--timed-steps", type=int, help="time so many padded steps, instead of measuring the loss")
    args = parser.parse_args()
    dist.init_process_group("gloo")
    found = timings(args.timed_steps) if args.timed_steps else [losses(seed + 1) for seed in range(args.seeds)]
    if dist.get_rank() == 0:
        args.out.write_text(json.dumps(found))
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
