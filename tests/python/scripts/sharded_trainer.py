# SPDX-License-Identifier: Apache-2.0
"""Fine-tunes all of distilgpt2 on Python's manual, with the Trainer under FSDP2: DIRECTORY [CHECKPOINT]."""

import sys
from pydoc_data.topics import topics

import torch
from transformers import AutoModelForCausalLM, AutoTokenizer, Trainer, TrainingArguments

NAME = "distilbert/distilgpt2"

arguments = TrainingArguments(
    sys.argv[1],
    use_cpu=True,
    fsdp=True,
    fsdp_config={"version": 2, "state_dict_type": "SHARDED_STATE_DICT"},
    max_steps=20,
    learning_rate=2e-4,
    per_device_train_batch_size=2,
    eval_strategy="steps",
    eval_on_start=True,
    eval_steps=10,
    save_steps=10,
    logging_steps=1,
    prediction_loss_only=True,
    disable_tqdm=True,
)
text = " ".join(" ".join(dict.fromkeys(topics.values())).split())
rows = torch.tensor(AutoTokenizer.from_pretrained(NAME)(text, verbose=False).input_ids).unfold(0, 32, 32)
samples = [{"input_ids": row, "labels": row} for row in rows]
model = AutoModelForCausalLM.from_pretrained(NAME)
trainer = Trainer(model, arguments, train_dataset=samples[1::2], eval_dataset=samples[::64][:32])
trainer.train(resume_from_checkpoint=sys.argv[2] if sys.argv[2:] else None)
trainer.save_state()
torch.distributed.destroy_process_group()
