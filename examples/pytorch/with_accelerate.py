# SPDX-License-Identifier: Apache-2.0
"""Trains the small GPT of gpt.py with Accelerate.

ggctl local run --workers 2 --processes 1 -- python with_accelerate.py
"""

import pydoc_data.topics
from pathlib import Path

import torch
from accelerate import Accelerator
from gpt import GPT, draw, read
from torch.utils.data import DataLoader, TensorDataset

import gossipgrad.accelerate


def main() -> None:
    accelerator = Accelerator(gradient_accumulation_steps=2, cpu=not torch.cuda.is_available())
    train, held_out = (draw(rows, 512, seed=1) for rows in read(Path(pydoc_data.topics.__file__)))
    gpt = GPT()
    parts = (gpt, torch.optim.AdamW(gpt.parameters(), 3e-3), DataLoader(TensorDataset(train), 4, shuffle=True))
    model, optimizer, loader = gossipgrad.accelerate.prepare(accelerator, *parts, epochs=3)
    for epoch in loader.epochs():
        for batch in loader:
            with accelerator.accumulate(model):
                accelerator.backward(model(*batch))
                optimizer.step()
                optimizer.zero_grad()
        with torch.no_grad():
            accelerator.print(f"epoch {epoch}: val_loss {model(held_out.to(accelerator.device)):.3f}")
    accelerator.end_training()


if __name__ == "__main__":
    main()
