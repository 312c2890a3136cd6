# SPDX-License-Identifier: Apache-2.0
"""Trains the small GPT of gpt.py with Lightning. The strategy makes it a job.

ggctl local run --workers 2 --processes 1 -- python with_lightning.py
"""

import pydoc_data.topics
from pathlib import Path
from typing import Any

import lightning.pytorch as pl
import torch
from gpt import GPT, draw, read
from torch.utils.data import DataLoader, TensorDataset

import gossipgrad.lightning


class Model(pl.LightningModule):  # type: ignore[misc]
    def __init__(self) -> None:
        super().__init__()
        self.gpt = GPT()

    def training_step(self, batch: list[torch.Tensor]) -> Any:
        return self.gpt(*batch)

    def validation_step(self, batch: list[torch.Tensor]) -> None:
        self.log("val_loss", self.gpt(*batch), prog_bar=True, sync_dist=True)

    def configure_optimizers(self) -> torch.optim.Optimizer:
        return torch.optim.AdamW(self.parameters(), 3e-3)


def main() -> None:
    train, held_out = (TensorDataset(draw(rows, 512, seed=1)) for rows in read(Path(pydoc_data.topics.__file__)))
    callbacks = [pl.callbacks.ModelCheckpoint(monitor="val_loss"), pl.callbacks.EarlyStopping("val_loss")]
    trainer = pl.Trainer(max_epochs=3, callbacks=callbacks, strategy=gossipgrad.lightning.Strategy())
    trainer.fit(Model(), DataLoader(train, 8, shuffle=True), DataLoader(held_out, 64))


if __name__ == "__main__":
    main()
