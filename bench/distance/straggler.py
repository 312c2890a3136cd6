# SPDX-License-Identifier: Apache-2.0
"""Trains the example GPT as a job whose last worker is slower, and writes the validation loss.

    straggler.py RESULT_FILE

Each batch sleeps in proportion to its rows, as if a GPU computed.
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
BATCH, GLOBAL_BATCH = 4, 16
BATCH_SECONDS = 0.25
SLOWDOWN = 3
STRAGGLER = 3


def main(result: Path) -> None:
    train, validation = gpt.read(Path(pydoc_data.topics.__file__))
    torch.manual_seed(1)
    model = gpt.GPT()
    optimizer = torch.optim.AdamW(model.parameters(), betas=(0.9, 0.95), weight_decay=0.1)
    job = gossipgrad.join(model, optimizer)
    row_seconds = BATCH_SECONDS / BATCH * (SLOWDOWN if job.rank == STRAGGLER else 1)
    loader = job.loader(train, BATCH, global_batch=GLOBAL_BATCH, steps=STEPS, round_steps=STEPS)
    for _ in job.rounds():
        for rows in loader:
            end = time.monotonic() + len(rows) * row_seconds
            (model(rows.long()) / loader.batches_in_step).backward()
            time.sleep(max(0, end - time.monotonic()))
            if loader.is_last_of_step:
                optimizer.param_groups[0]["lr"] = 0.006 * gpt.schedule(job.progress)
                torch.nn.utils.clip_grad_norm_(model.parameters(), 1.0)
                optimizer.step()
                optimizer.zero_grad()
    if job.is_writer:
        with torch.no_grad():
            result.write_text(str(model(validation.long()).item()))
    job.finish()


if __name__ == "__main__":
    main(Path(sys.argv[1]))
