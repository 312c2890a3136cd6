# SPDX-License-Identifier: Apache-2.0
"""Trains the example GPT as a job whose last worker is slower, and writes the validation loss.

    straggler.py RESULT_FILE

Each step sleeps, as if a GPU computed.
"""

import importlib
import pydoc_data.topics
import sys
import time
from pathlib import Path

import torch

import gossipgrad

sys.path.append(str(Path(__file__).resolve().parents[2] / "examples/pytorch"))
gpt = importlib.import_module("gpt")

STEPS = 200
STEP_SECONDS = 0.25
SLOWDOWN = 3
STRAGGLER = 3


def main(result: Path) -> None:
    train, validation = gpt.read(Path(pydoc_data.topics.__file__))
    torch.manual_seed(1)
    model = gpt.GPT()
    optimizer = torch.optim.AdamW(model.parameters(), betas=(0.9, 0.95), weight_decay=0.1)
    job = gossipgrad.join(model, optimizer)
    padding = STEP_SECONDS * (SLOWDOWN if job.rank == STRAGGLER else 1)
    loader = job.loader(train, 4, steps=STEPS, round_steps=STEPS)
    for _ in job.rounds():
        for rows in loader:
            end = time.monotonic() + padding
            optimizer.param_groups[0]["lr"] = 0.006 * gpt.schedule(job.progress)
            optimizer.zero_grad()
            model(rows.long()).backward()
            torch.nn.utils.clip_grad_norm_(model.parameters(), 1.0)
            time.sleep(max(0, end - time.monotonic()))
            optimizer.step()
    if job.is_writer:
        with torch.no_grad():
            result.write_text(str(model(validation.long()).item()))
    job.finish()


if __name__ == "__main__":
    main(Path(sys.argv[1]))
