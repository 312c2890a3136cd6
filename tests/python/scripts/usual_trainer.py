# SPDX-License-Identifier: Apache-2.0
"""A Trainer program that knows nothing of GossipGraD: RECORDS OPTIONS.

Each process appends its events to a file in the directory RECORDS, and rank 0 puts the final weights there. OPTIONS is
JSON with TrainingArguments and the keys that are popped below. Steps are padded while RECORDS/slow holds their seconds.
"""

import contextlib
import json
import os
import signal
import sys
import time
from pathlib import Path

import psutil
import torch
import transformers
from transformers.trainer_utils import get_last_checkpoint

RECORDS = Path(sys.argv[1])
OPTIONS = json.loads(sys.argv[2])
NOTICE = OPTIONS.pop("notice", None)  # The event and the step at which the last rank and its children get SIGTERM.
RESUME = OPTIONS.pop("resume", None)
TRAININGS = OPTIONS.pop("trainings", 1)
EVALUATION_SECONDS = OPTIONS.pop("evaluation_seconds", 0)  # For each batch.
HAS_HANDLER = OPTIONS.pop("has_handler", False)
RANK = int(os.environ.get("RANK", 0))
samples = []


def record(event, **keys):
    keys.update(event=event, rank=RANK, pid=os.getpid(), time=time.time(), machine=os.environ.get("MACHINE"))
    with open(RECORDS / f"events-{os.getpid()}", "a") as file:
        file.write(json.dumps(keys) + "\n")


class Net(torch.nn.Module):
    def __init__(self):
        super().__init__()
        layers = torch.nn.Linear(4, 32), torch.nn.Tanh(), torch.nn.Dropout(0.1), torch.nn.Linear(32, 1)
        self.layers = torch.nn.Sequential(*layers)

    def forward(self, x, index, labels):
        if self.training:
            samples.extend(index.tolist())
            with contextlib.suppress(FileNotFoundError):
                time.sleep(float((RECORDS / "slow").read_text()) / 2)
        else:
            time.sleep(EVALUATION_SECONDS)
        return {"loss": (self.layers(x)[:, 0] - labels).square().mean()}


class Witness(transformers.TrainerCallback):
    def __init__(self):
        for event in ("train_begin", "step_end", "prediction_step", "evaluate", "save", "epoch_end", "train_end"):
            setattr(self, f"on_{event}", lambda args, state, *_, event=event, **__: self.see(event, args, state))

    def see(self, event, args, state):
        record(event, step=state.global_step, samples=samples)
        samples.clear()
        if [event, state.global_step] == NOTICE and args.process_index == args.world_size - 1:
            pids = [os.getpid(), *(child.pid for child in psutil.Process().children(recursive=True))]
            os.system(f"kill {' '.join(map(str, pids))}")


class Subclass(transformers.Trainer):
    def train(self, *args, **kwargs):
        return super().train(*args, **kwargs)


def train():
    torch.manual_seed(0)
    rows = [{"x": x, "index": index, "labels": x.prod()} for index, x in enumerate(torch.randn(120, 4))]
    defaults = {
        "output_dir": "out",
        "use_cpu": True,
        "disable_tqdm": True,
        "report_to": [],
        "learning_rate": 0.003,
        "max_steps": 24,
        "save_steps": 8,
        "logging_steps": 4,
        "per_device_train_batch_size": 3,
        "gradient_accumulation_steps": 2,
        "dataloader_num_workers": 1,
    }
    args = transformers.TrainingArguments(**defaults | OPTIONS)
    trainer = Subclass(Net(), args, train_dataset=rows, eval_dataset=rows, callbacks=[Witness])
    trainer.train(resume_from_checkpoint=get_last_checkpoint(args.output_dir) if RESUME == "last" else RESUME)
    weights = [each.full_tensor() if hasattr(each, "full_tensor") else each for each in trainer.model.parameters()]
    if RANK == 0:
        (RECORDS / "weights").write_text(json.dumps(torch.cat([each.flatten() for each in weights]).tolist()))


if __name__ == "__main__":
    if HAS_HANDLER:
        signal.signal(signal.SIGTERM, lambda *_: (record("handler", step=None), sys.exit(0)))
    for _ in range(TRAININGS):
        train()
    if torch.distributed.is_initialized():
        torch.distributed.barrier()
        torch.distributed.destroy_process_group()
