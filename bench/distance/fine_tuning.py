# SPDX-License-Identifier: Apache-2.0
"""Fine-tunes all of distilgpt2 on Python's manual with Hugging Face's Trainer, and writes the validation loss.

fine_tuning.py MODEL_DIRECTORY RESULT_FILE [fp16|job]
"""

import sys
from pathlib import Path
from pydoc_data.topics import topics
from typing import Any

import accelerate
import torch
import transformers

STEPS = 16
CONTEXT = 64


def main(directory: str, result: Path, variant: str = "") -> None:
    if variant == "job":
        import gossipgrad.transformers
    arguments = transformers.TrainingArguments(
        str(result.with_name("output")),
        use_cpu=True,
        max_steps=STEPS,
        learning_rate=2e-4,
        per_device_train_batch_size=2,
        ddp_find_unused_parameters=False,
        save_strategy="no",
        prediction_loss_only=True,
        disable_tqdm=True,
    )
    text = " ".join(" ".join(dict.fromkeys(topics.values())).split())
    tokens = transformers.AutoTokenizer.from_pretrained(directory)(text, verbose=False).input_ids
    samples: Any = [{"input_ids": row, "labels": row} for row in torch.tensor(tokens).unfold(0, CONTEXT, CONTEXT)]
    model = transformers.AutoModelForCausalLM.from_pretrained(directory)
    trainer = transformers.Trainer(model, arguments, train_dataset=samples[1::2], eval_dataset=samples[::32][:32])
    if variant == "fp16":
        trainer.accelerator.ddp_handler.comm_hook = accelerate.DDPCommunicationHookType.FP16
    elif variant == "job":
        gossipgrad.transformers.prepare(trainer)
    trainer.train()
    loss = trainer.evaluate()["eval_loss"]
    if trainer.is_world_process_zero():
        result.write_text(str(loss))


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]), *sys.argv[3:])
