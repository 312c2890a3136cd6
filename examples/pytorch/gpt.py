# SPDX-License-Identifier: Apache-2.0
"""Trains a small byte-level GPT on text, alone or by `ggctl local run --workers 4 -- python gpt.py`."""

import argparse
import pydoc_data.topics
from pathlib import Path

import torch
from torch import Tensor, nn
from torch.nn import functional

import gossipgrad

CONTEXT, HEADS = 64, 4


class Block(nn.Module):
    def __init__(self, width: int) -> None:
        super().__init__()
        self.qkv = nn.Sequential(nn.LayerNorm(width), nn.Linear(width, 3 * width))
        self.out = nn.Linear(width, width)
        self.mlp = nn.Sequential(
            nn.LayerNorm(width), nn.Linear(width, 4 * width), nn.ReLU(), nn.Linear(4 * width, width)
        )

    def forward(self, x: Tensor, bias: Tensor) -> Tensor:
        q, k, v = self.qkv(x).unflatten(2, (3, HEADS, -1)).permute(2, 0, 3, 1, 4)
        x = x + self.out(functional.scaled_dot_product_attention(q, k, v, bias).transpose(1, 2).flatten(2))
        return torch.add(x, self.mlp(x))


class GPT(nn.Module):
    def __init__(self, width: int = 128, depth: int = 2) -> None:
        super().__init__()
        self.tokens = nn.Embedding(256, width)
        self.blocks = nn.ModuleList(Block(width) for _ in range(depth))
        self.head = nn.Sequential(nn.LayerNorm(width), nn.Linear(width, 256))

    def forward(self, text: Tensor) -> Tensor:
        """The loss, in nats per byte, of predicting each next byte in rows of CONTEXT + 1."""
        at = torch.arange(CONTEXT, device=text.device)
        slopes = 2.0 ** (1 - at[:HEADS, None, None])  # ALiBi: each head discounts distant bytes at its own rate
        bias = (slopes * (at - at[:, None])).masked_fill(at > at[:, None], -torch.inf)[None]
        x = self.tokens(text[:, :-1])
        for block in self.blocks:
            x = block(x, bias)
        return functional.cross_entropy(self.head(x).flatten(0, 1), text[:, 1:].flatten())


def read(path: Path) -> tuple[Tensor, Tensor]:
    """Training and validation text, in rows of CONTEXT + 1 bytes. Every 20th row is held out."""
    files = sorted(file for file in path.rglob("*") if file.is_file()) if path.is_dir() else [path]
    text = bytearray().join(file.read_bytes() for file in files)
    if len(text) < 2 * (CONTEXT + 1):
        raise SystemExit(f"{path} has only {len(text)} bytes of text")
    rows = torch.frombuffer(text, dtype=torch.uint8).unfold(0, CONTEXT + 1, CONTEXT + 1)
    return rows[torch.arange(len(rows)) % 20 > 0], rows[::20]


def draw(rows: Tensor, count: int, seed: int) -> Tensor:
    return rows[torch.randint(len(rows), (count,), generator=torch.Generator().manual_seed(seed))].long()


def schedule(progress: float) -> float:
    return min(0.02 + 10 * progress, 1, 2 * (1 - progress))  # warm up, hold, decay


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--text", type=Path, default=Path(pydoc_data.topics.__file__), help="a file or a directory")
    parser.add_argument("--steps", type=int, default=600)
    parser.add_argument("--round-steps", type=int, default=200, help="between evaluations")
    parser.add_argument("--global-batch", type=int, default=16, help="the samples of a step, on all workers together")
    parser.add_argument("--batch-size", type=int, default=4, help="the most that this machine takes at once")
    parser.add_argument("--lr", type=float, default=0.006)
    args = parser.parse_args()
    train, validation = read(args.text)
    device = gossipgrad.select_device()
    torch.manual_seed(1)
    model = GPT().to(device)
    optimizer = torch.optim.AdamW(model.parameters(), betas=(0.9, 0.95), weight_decay=0.1)
    job = gossipgrad.join(model, optimizer)
    loader = job.loader(
        train, args.batch_size, global_batch=args.global_batch, steps=args.steps, round_steps=args.round_steps
    )
    for _ in job.rounds():
        for rows in loader:
            loss = model(rows.long().to(device))
            (loss / loader.batches_in_step).backward()  # a faster worker has more batches in a step
            job.log(loss=loss)
            if loader.is_last_of_step:
                optimizer.param_groups[0]["lr"] = args.lr * schedule(job.progress)
                nn.utils.clip_grad_norm_(model.parameters(), 1.0)
                optimizer.step()
                optimizer.zero_grad()
        with torch.no_grad():  # all workers hold the mean model here
            val_loss = torch.stack([model(rows.to(device)) for rows in draw(validation, 512, 0).chunk(32)]).mean()
        job.log(val_loss=val_loss)
        if job.is_writer:
            print(f"step {job.step}: val_loss {val_loss:.3f}")
    job.finish()


if __name__ == "__main__":
    main()
