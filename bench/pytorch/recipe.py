# SPDX-License-Identifier: Apache-2.0
"""What a run trains, and how. The harness hands it to train.py as JSON; this file needs no torch."""

import dataclasses

WORKERS = 4
BATCH = 4  # rows of 64 bytes, per worker and step
LEARNING_RATE = 0.006  # DDP's best of 0.0035, 0.006 and 0.012, with four workers
LAST = WORKERS - 1  # the worker that is killed


def parameters(width: int) -> int:
    """Of the example GPT."""
    return 24 * width**2 + 540 * width + 256


@dataclasses.dataclass(frozen=True)
class Recipe:
    library: str  # a key of train.TRAINERS
    text: str
    steps: int  # of one pass over steps * workers * batch samples
    seed: int = 1
    workers: int = WORKERS
    batch: int = BATCH
    width: int = 128
    learning_rate: float = LEARNING_RATE  # the peak
    gpu_seconds: float = 0.0  # that a full batch sleeps at speed 1, whatever else its worker has waited for
    speeds: tuple[float, ...] = ()  # by slot; empty = all 1
    pads_batches: bool = False  # that sleep ends the backward pass and includes the CPU's work; else it adds to it
    gpu_variation: float = 0.0  # the sleeps' standard deviation as a share of their mean; log-normal, by step
    min_step_seconds: float = 0.0  # a shorter step sleeps for the rest, as if it waited for a GPU
    hides_traffic: bool = True  # that sleep comes last, so that the exchange shortens it; else before the backward pass
    # With two fragments: period, delay, outer rate and momentum, as in torchft's train_diloco.py.
    diloco: tuple[int, int, float, float] = (20, 5, 0.7, 0.9)
    rank: int = 0  # of PowerSGD
    accumulates: bool = False  # GossipGraD keeps the global batch, as the script of docs/pytorch.md does
    elastic: bool = False  # torchft continues with any number of workers, and keeps the global batch
    checkpoint_steps: int = 0  # for the libraries that must restart after a kill; 0 = none

    @property
    def global_batch(self) -> int:
        return self.workers * self.batch

    def speed(self, slot: int) -> float:
        return self.speeds[slot] if self.speeds else 1
