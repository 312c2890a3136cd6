# SPDX-License-Identifier: Apache-2.0
"""Fine-tunes the language model of large.py on the recipe's text, under each library.

    large_train.py PRETRAINED train DIRECTORY

Each worker writes its steps to SLOT.events, and at the end SLOT.done.
"""

import contextlib
import json
import os
import sys
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
from recipe import Recipe
from torch import nn
from train import TIMEOUT, publish

import gossipgrad

ROWS, TOKENS, VALIDATION_ROWS, TEXT_CHARACTERS = 2, 128, 48, 1_000_000


class LanguageModel(nn.Module):
    def __init__(self, name: str, recipe: Recipe, slot: int) -> None:
        import transformers

        super().__init__()
        self.inner = transformers.AutoModelForCausalLM.from_pretrained(name).train()
        text = "".join(file.read_text() for file in sorted(Path(recipe.text).rglob("*.txt")))[:TEXT_CHARACTERS]
        rows = torch.tensor(transformers.AutoTokenizer.from_pretrained(name).encode(text)).unfold(0, TOKENS, TOKENS)
        rows = rows[torch.randperm(len(rows))]
        self.held_out, self.batches = (
            rows[:VALIDATION_ROWS],
            torch.split(rows[VALIDATION_ROWS + slot :: recipe.workers], ROWS),
        )

    def forward(self, step: int) -> Any:
        return self.inner(self.batches[step], labels=self.batches[step]).loss

    @torch.no_grad()
    def evaluate(self) -> float:
        self.eval()
        return float(
            torch.stack([self.inner(rows, labels=rows).loss for rows in torch.split(self.held_out, ROWS)]).mean()
        )


def train(recipe: Recipe, model: nn.Module, optimizer: torch.optim.Optimizer, directory: Path, slot: int) -> None:
    steps: Iterable[int] = range(recipe.steps)
    with open(directory / f"{slot}.events", "a", buffering=1) as events, contextlib.ExitStack() as stack:
        if recipe.library == "gossipgrad":
            steps = gossipgrad.join(model, optimizer).steps(recipe.steps, epochs=1)
        elif recipe.library != "none":
            dist.init_process_group("gloo", f"file://{directory}/store", TIMEOUT, recipe.workers, slot)
            stack.callback(dist.destroy_process_group)
            model = nn.parallel.DistributedDataParallel(model, gradient_as_bucket_view=True)
        for step in steps:
            optimizer.zero_grad()
            model(step).backward()
            optimizer.step()
            events.write(json.dumps({"at": time.monotonic(), "step": step, "samples": [], "pid": os.getpid()}) + "\n")


def main(which: str, directory: Path) -> None:
    recipe, slot = Recipe(**json.loads((directory / "recipe.json").read_text())), gossipgrad.local_rank()
    torch.manual_seed(recipe.seed)
    pretrained, begin = LanguageModel(which, recipe, slot), time.monotonic()
    train(recipe, pretrained, torch.optim.AdamW(pretrained.parameters(), 5e-5), directory, slot)
    publish(directory / f"{slot}.done", {"seconds": time.monotonic() - begin, "loss": pretrained.evaluate()})


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[3]))
