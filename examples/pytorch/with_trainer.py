# SPDX-License-Identifier: Apache-2.0
"""Trains a small GPT-2 on bytes with Hugging Face's Trainer. One line makes it a job.

ggctl local run --workers 2 --processes 1 -- python with_trainer.py
"""

import pydoc_data.topics
from pathlib import Path

import torch
import transformers
from gpt import read

import gossipgrad.transformers


def main() -> None:
    text = read(Path(pydoc_data.topics.__file__))
    train, held_out = ([{"input_ids": row, "labels": row} for row in rows.long()] for rows in text)
    config = transformers.GPT2Config(vocab_size=256, n_embd=64, n_layer=2, n_head=2, bos_token_id=0, eos_token_id=0)
    args = transformers.TrainingArguments(
        "trainer-output",
        max_steps=100,
        learning_rate=3e-3,
        logging_steps=25,
        eval_strategy="steps",
        eval_steps=50,
        save_steps=50,
        load_best_model_at_end=True,
        use_cpu=not torch.cuda.is_available(),
    )
    trainer = transformers.Trainer(
        transformers.GPT2LMHeadModel(config), args, train_dataset=train, eval_dataset=held_out
    )
    gossipgrad.transformers.prepare(trainer)
    trainer.train()
    trainer.save_model()


if __name__ == "__main__":
    main()
