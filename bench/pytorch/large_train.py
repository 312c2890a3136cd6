# SPDX-License-Identifier: Apache-2.0
"""The models of large.py under each library.

    large_train.py MILLIONS DTYPE DIRECTORY         a model whose passes sleep, as the host does while a GPU computes
    large_train.py PRETRAINED finetune DIRECTORY    a language model, on the recipe's text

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
from torch import Tensor, nn
from torch.distributed.algorithms.ddp_comm_hooks.default_hooks import bf16_compress_hook
from train import TIMEOUT, diloco, lighthouse, publish

import gossipgrad

LAYERS = 24
ROWS, TOKENS, VALIDATION_ROWS, TEXT_CHARACTERS = 2, 128, 48, 1_000_000


class Sleep(torch.autograd.Function):
    """A third of a second forward and two thirds backward, over all layers."""

    @staticmethod
    def forward(ctx: Any, x: Tensor, weight: Tensor, gradient: Tensor) -> Tensor:
        ctx.save_for_backward(gradient)
        time.sleep(1 / 3 / LAYERS)
        return x.clone()

    @staticmethod
    def backward(ctx: Any, *outputs: Tensor) -> tuple[Tensor, Tensor, None]:
        time.sleep(2 / 3 / LAYERS)
        return outputs[0], ctx.saved_tensors[0].detach(), None


class Model(nn.Module):
    def __init__(self, parameters: int, dtype: torch.dtype, gradient: float) -> None:
        super().__init__()
        self.weights = nn.ParameterList(torch.randn(parameters // LAYERS, dtype=dtype) for _ in range(LAYERS))
        self.gradient = torch.full_like(self.weights[0], gradient)

    def forward(self, step: int) -> Tensor:
        x: Tensor = torch.zeros(())
        sleep: Any = Sleep.apply
        for weight in self.weights:
            x = sleep(x, weight, self.gradient)
        return x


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
        elif recipe.library == "torchft":
            stack.enter_context(diloco(model, optimizer, directory, slot))
        elif recipe.library != "none":
            dist.init_process_group("gloo", f"file://{directory}/store", TIMEOUT, recipe.workers, slot)
            stack.callback(dist.destroy_process_group)
            model = ddp = nn.parallel.DistributedDataParallel(model, gradient_as_bucket_view=True)
            if recipe.library == "ddp-bf16":  # by its own name, DDP accepts the hook only with NCCL
                ddp.register_comm_hook(None, lambda state, bucket: bf16_compress_hook(state, bucket))
        for step in steps:
            optimizer.zero_grad()
            model(step).backward()
            optimizer.step()
            events.write(json.dumps({"at": time.monotonic(), "step": step, "samples": [], "pid": os.getpid()}) + "\n")


def main(which: str, role: str, directory: Path) -> None:
    recipe, slot = Recipe(**json.loads((directory / "recipe.json").read_text())), gossipgrad.local_rank()
    torch.manual_seed(recipe.seed)
    if role == "lighthouse":
        lighthouse(recipe, directory)
    elif role == "finetune":
        pretrained, begin = LanguageModel(which, recipe, slot), time.monotonic()
        train(recipe, pretrained, torch.optim.AdamW(pretrained.parameters(), 5e-5), directory, slot)
        publish(directory / f"{slot}.done", {"seconds": time.monotonic() - begin, "loss": pretrained.evaluate()})
    else:
        model = Model(int(which) * 10**6, getattr(torch, role), gradient=1 + slot)
        momentum = 0.5 if recipe.job_checkpoint_steps else 0  # state to save and to hand over
        train(recipe, model, torch.optim.SGD(model.parameters(), 0.01, momentum), directory, slot)
        publish(directory / f"{slot}.done", [float(weight.detach()[::997].float().sum()) for weight in model.weights])


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], Path(sys.argv[3]))
