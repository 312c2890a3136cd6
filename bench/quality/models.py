# SPDX-License-Identifier: Apache-2.0
"""The trainings of the benchmark. A step has the same samples at every number of replicas."""

import functools
import gzip
import importlib
import os
import re
import sys
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

import torch
from simulation import Batch, Training
from torch import Tensor, nn

sys.path.append(str(Path(__file__).resolve().parents[2] / "examples/pytorch"))
gpt = importlib.import_module("gpt")

IMAGES = Path("/usr/share/datasets/fashion-mnist")
ROWS, IMAGES_PER_STEP = 64, 512
WORDS, WORDS_IN_ROW = 2048, 16


@dataclass(frozen=True)
class Model:
    build: Callable[..., Training]  # from a seed and the learning rates
    evaluate: Callable[[nn.Module], float]
    figure: str
    best: Callable[..., object]  # min or max
    short_steps: int
    rate: float  # the peak at which the search begins


@functools.cache
def text() -> tuple[Tensor, Tensor]:
    """The top directory of Python's standard library. Every 20th row is held out."""
    files = sorted(Path(os.__file__).parent.glob("*.py"))
    rows = torch.frombuffer(bytearray().join(map(Path.read_bytes, files)), dtype=torch.uint8)
    rows = rows.unfold(0, gpt.CONTEXT + 1, gpt.CONTEXT + 1)
    return rows[torch.arange(len(rows)) % 20 > 0], rows[::20]


def transformer(seed: int, rates: list[float], rows: int = ROWS) -> Training:
    torch.manual_seed(seed)
    return Training(
        gpt.GPT(width=64),
        lambda weights: torch.optim.AdamW(weights, betas=(0.9, 0.95), weight_decay=0.1, fused=True),
        lambda step: (gpt.draw(text()[0], rows, seed * 10**6 + step),),
        rates,
        max_norm=1,
    )


def validation_loss(model: nn.Module) -> float:
    return float(torch.stack([model(rows) for rows in gpt.draw(text()[1], 1024, 0).chunk(32)]).mean())


@functools.cache
def words() -> tuple[Tensor, Tensor]:
    """Returns the same text in rows of words. All but the most frequent count as one unknown word."""
    files = sorted(Path(os.__file__).parent.glob("*.py"))
    found = re.findall(rb"\w+|\S", b"".join(map(Path.read_bytes, files)))
    numbers = {word: number for number, (word, _) in enumerate(Counter(found).most_common(WORDS - 1), 1)}
    rows = torch.tensor([numbers.get(word, 0) for word in found]).unfold(0, WORDS_IN_ROW + 1, WORDS_IN_ROW + 1)
    return rows[torch.arange(len(rows)) % 20 > 0], rows[::20]


class WordModel(nn.Module):
    """Has the example GPT's blocks between tables of words, most of which a step does not use."""

    def __init__(self) -> None:
        super().__init__()
        self.tokens = nn.Embedding(WORDS, 64)
        self.blocks = nn.ModuleList(gpt.Block(64) for _ in range(2))
        self.head = nn.Sequential(nn.LayerNorm(64), nn.Linear(64, WORDS))

    def forward(self, rows: Tensor) -> Tensor:
        at = torch.arange(WORDS_IN_ROW)
        slopes = 2.0 ** (1 - at[: gpt.HEADS, None, None])
        bias = (slopes * (at - at[:, None])).masked_fill(at > at[:, None], -torch.inf)[None]
        x = self.tokens(rows[:, :-1])
        for block in self.blocks:
            x = block(x, bias)
        return nn.functional.cross_entropy(self.head(x).flatten(0, 1), rows[:, 1:].flatten())


def word_model(seed: int, rates: list[float]) -> Training:
    torch.manual_seed(seed)
    return Training(
        WordModel(),
        lambda weights: torch.optim.AdamW(weights, betas=(0.9, 0.999), weight_decay=0.1, fused=True),
        lambda step: (gpt.draw(words()[0], ROWS, seed * 10**6 + step),),
        rates,
        max_norm=1,
    )


def word_loss(model: nn.Module) -> float:
    return float(torch.stack([model(rows) for rows in gpt.draw(words()[1], 2048, 0).chunk(32)]).mean())


@functools.cache
def images(split: str) -> Batch:
    def read(name: str, header: int) -> Tensor:
        content = bytearray(gzip.decompress((IMAGES / f"{split}-{name}-ubyte.gz").read_bytes()))
        return torch.frombuffer(content, dtype=torch.uint8, offset=header)

    return nn.functional.avg_pool2d(read("images-idx3", 16).view(-1, 1, 28, 28) / 255, 2), read("labels-idx1", 8).long()


class Classifier(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.layers = nn.Sequential()
        for inputs, outputs, stride in ((1, 16, 2), (16, 32, 1), (32, 32, 2)):
            self.layers += nn.Sequential(
                nn.Conv2d(inputs, outputs, 3, stride, 1, bias=False), nn.BatchNorm2d(outputs), nn.ReLU()
            )
        self.layers += nn.Sequential(nn.Flatten(), nn.Linear(32 * 4 * 4, 10))

    def forward(self, pixels: Tensor, labels: Tensor) -> Tensor:
        return nn.functional.cross_entropy(self.layers(pixels), labels)


def classifier(seed: int, rates: list[float]) -> Training:
    def batches(step: int) -> Batch:
        generator = torch.Generator().manual_seed(seed * 10**6 + step)
        chosen = torch.randint(len(images("train")[1]), (IMAGES_PER_STEP,), generator=generator)
        return tuple(part[chosen] for part in images("train"))

    torch.manual_seed(seed)
    return Training(
        Classifier(), lambda weights: torch.optim.SGD(weights, momentum=0.9, weight_decay=5e-4), batches, rates
    )


def test_accuracy(model: nn.Module) -> float:
    pixels, labels = images("t10k")
    return 100 * float((model.get_submodule("layers")(pixels).argmax(1) == labels).float().mean())


class Pretrained(nn.Module):
    """Trains the last two blocks of distilgpt2, which have 14 million weights, without dropout."""

    NAME = "distilbert/distilgpt2"

    def __init__(self) -> None:
        super().__init__()
        self.model = importlib.import_module("transformers").AutoModelForCausalLM.from_pretrained(self.NAME)
        self.model.requires_grad_(False).transformer.h[-2:].requires_grad_()

    def forward(self, rows: Tensor) -> Tensor:
        loss: Tensor = self.model(rows, labels=rows).loss
        return loss


@functools.cache
def tokens() -> tuple[Tensor, Tensor]:
    """Returns the start of text() in rows of 32 tokens, for training and for validation."""
    tokenizer = importlib.import_module("transformers").AutoTokenizer.from_pretrained(Pretrained.NAME)
    words = bytes(text()[0][:8000].flatten().tolist()).decode(errors="ignore").split()
    rows = torch.tensor(tokenizer(" ".join(words), verbose=False).input_ids).unfold(0, 32, 32)
    return rows[torch.arange(len(rows)) % 64 > 0], rows[::64]


def fine_tuning(seed: int, rates: list[float]) -> Training:
    return replace(
        transformer(seed, rates),
        model=Pretrained(),
        batches=lambda step: (gpt.draw(tokens()[0], 8, seed * 10**6 + step),),
    )


FINE_TUNING = Model(fine_tuning, lambda model: float(model(tokens()[1])), "loss", min, 40, 5e-4)
MODELS = {
    "transformer": Model(transformer, validation_loss, "loss", min, 300, 0.02),
    "rare-words": Model(word_model, word_loss, "loss", min, 300, 0.01),
    "batch-norm": Model(classifier, test_accuracy, "accuracy, %", max, 200, 0.1),
    "transformer-128": Model(functools.partial(transformer, rows=128), validation_loss, "loss", min, 300, 0.02),
}
