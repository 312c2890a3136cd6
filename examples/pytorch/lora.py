# SPDX-License-Identifier: Apache-2.0
"""Fine-tunes a language model on text with LoRA. Needs transformers and peft. Only the adapters are exchanged.

python lora.py --text FILE --out adapter
ggctl local run --workers 4 -- python lora.py --text FILE --out adapter
"""

import argparse
import pydoc_data.topics
from pathlib import Path
from typing import Any

import torch
from peft import LoraConfig, get_peft_model
from transformers import AutoModelForCausalLM, AutoTokenizer

import gossipgrad

CONTEXT = 64


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--model", default="distilbert/distilgpt2", help="a name on Hugging Face, or a directory")
    parser.add_argument("--text", type=Path, default=Path(pydoc_data.topics.__file__), help="a UTF-8 file")
    parser.add_argument("--rows", type=int, default=512, help=f"use at most this many rows of {CONTEXT} tokens")
    parser.add_argument("--epochs", type=int, default=1)
    parser.add_argument("--global-batch", type=int, default=16, help="the samples of a step, on all workers together")
    parser.add_argument("--batch-size", type=int, default=4, help="the most that this machine takes at once")
    parser.add_argument("--lr", type=float, default=1e-3)
    parser.add_argument("--out", help="directory for the adapter")
    args = parser.parse_args()

    tokens = AutoTokenizer.from_pretrained(args.model)(args.text.read_text("utf-8"), verbose=False)["input_ids"]
    count = min(args.rows, len(tokens) // CONTEXT)
    if count < 2:
        parser.error(f"--text and --rows must give at least two rows of {CONTEXT} tokens")
    rows = torch.tensor(tokens[: count * CONTEXT]).view(count, CONTEXT)
    held_out = torch.arange(count) % 20 == 0

    device = gossipgrad.select_device()
    torch.manual_seed(1)
    config = LoraConfig(task_type="CAUSAL_LM", r=8, lora_alpha=16)
    model: Any = get_peft_model(AutoModelForCausalLM.from_pretrained(args.model, dtype=torch.float32), config)
    model.to(device).train()
    optimizer = torch.optim.AdamW([parameter for parameter in model.parameters() if parameter.requires_grad])

    job = gossipgrad.join(model, optimizer)
    loader = job.loader(rows[~held_out], args.batch_size, global_batch=args.global_batch, epochs=args.epochs)
    for _ in job.rounds():
        for batch in loader:
            loss = model(batch.to(device), labels=batch.to(device)).loss
            (loss / loader.batches_in_step).backward()
            job.log(loss=loss)
            if loader.is_last_of_step:
                optimizer.param_groups[0]["lr"] = args.lr * (1 - job.progress)
                optimizer.step()
                optimizer.zero_grad()
    job.finish()

    model.eval()
    with torch.no_grad():
        val_loss = torch.stack([model(row, labels=row).loss for row in rows[held_out].to(device)[:, None]]).mean()
    job.log(val_loss=val_loss)
    print(f"val_loss {val_loss:.3f}")
    if args.out and job.is_writer:
        model.save_pretrained(args.out)


if __name__ == "__main__":
    main()
