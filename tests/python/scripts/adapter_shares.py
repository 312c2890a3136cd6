# SPDX-License-Identifier: Apache-2.0
"""adapter_shares.py DIRECTORY FRAMEWORK ddp|job CASE...

Trains once for each case. In a job, the second worker takes five times as long for a sample as the first. Each process
writes down its batches, and what must be as under DDP.
"""

import copy
import importlib
import json
import logging
import os
import sys
import time
import warnings
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
from torch.utils.data import DataLoader

import gossipgrad
from gossipgrad._adapter.world import world

OUT, FRAMEWORK, IS_JOB = Path(sys.argv[1]), sys.argv[2], sys.argv[3] == "job"
if IS_JOB:
    importlib.import_module(f"gossipgrad.{'transformers' if FRAMEWORK == 'trl' else FRAMEWORK}")
STEP_SAMPLES = 8  # Of one process under DDP.
sample_seconds = 0.02  # On the first worker. It outweighs the waits for a busy core.
torch.manual_seed(0)
X = torch.randn(16 * 14 + 8, 5, 4)  # An epoch ends with half a step.
LABELS = (X @ torch.randn(4, 3)).argmax(-1).masked_fill(torch.arange(5) > torch.randint(5, (len(X), 1)), -100)
DATA = [{"x": x, "labels": labels} for x, labels in zip(X, LABELS, strict=True)]


class Case:
    """Its name lists the loss and other settings, such as `sum,accumulate`."""

    def __init__(self, name: str) -> None:
        self.name, self.words = name, name.split(",")
        self.epochs = 1 if "short" in self else 4
        self.batches: list[int] = []
        self.facts: list[Any] = []
        self.numbers: list[float] = []

    def __contains__(self, word: str) -> bool:
        return word in self.words

    @property
    def accumulate(self) -> int:
        if "small-memory" in self and IS_JOB and dist.get_rank():
            return 4
        return 2 if "accumulate" in self else 1

    @property
    def batch_size(self) -> int:
        return STEP_SAMPLES // self.accumulate

    def loader(self) -> DataLoader:
        return DataLoader(DATA, self.batch_size, drop_last="drop-last" in self)


def compute(samples: int) -> None:
    """Takes long until the job has given shares, since it needs some seconds of measurements for that."""
    global sample_seconds
    if IS_JOB:
        sample_seconds = 0.002 if world.session.weights.share != 1 else sample_seconds
        time.sleep(samples * sample_seconds * (5 if world.worker_rank else 1))


class Net(torch.nn.Linear):
    main_input_name = "x"

    def __init__(self, case: Case) -> None:
        torch.manual_seed(1)
        super().__init__(4, 3)
        self.case = case

    def forward(self, x: torch.Tensor, labels: torch.Tensor, **counts: Any) -> dict[str, torch.Tensor]:
        if self.training:
            self.case.batches.append(len(x))
            compute(len(x))
        logits = super().forward(x)
        losses = torch.nn.functional.cross_entropy(logits.transpose(1, 2), labels, reduction="none")
        if "gathers" in self.case:
            dist.all_reduce(center := logits.detach().mean())
            return {"loss": losses.mean() + (logits - center).square().mean()}
        if "tokens" in self.case:
            auxiliary = 0.1 * logits.square().mean() if "auxiliary" in self.case else 0  # As of a mixture of experts.
            return {"loss": losses.sum() / counts["num_items_in_batch"] + auxiliary}
        return {"loss": (losses / 6).square().sum() if "sum" in self.case else losses.mean()}


def with_transformers(case: Case, net: Net) -> None:
    import transformers

    class Notes(transformers.TrainerCallback):
        def on_step_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
            case.facts.append(["begin", state.global_step])

        def on_log(self, args: Any, state: Any, control: Any, logs: dict[str, float], **_: Any) -> None:
            if "loss" in logs:
                case.facts.append(["log", state.global_step, state.num_input_tokens_seen])
                case.numbers += [logs["loss"], logs["learning_rate"], logs["grad_norm"]]

    args = transformers.TrainingArguments(
        OUT / "run", use_cpu=True, disable_tqdm=True, report_to="none", optim="sgd", learning_rate=0.3, logging_steps=4,
        num_train_epochs=case.epochs, per_device_train_batch_size=case.batch_size, save_strategy="no",
        gradient_accumulation_steps=case.accumulate, dataloader_drop_last="drop-last" in case,
        include_num_input_tokens_seen="all", ddp_find_unused_parameters=False,
    )  # fmt: skip
    net.accepts_loss_kwargs = "tokens" in case or "ignores-count" in case
    trainer = transformers.Trainer(net, args, train_dataset=DATA, callbacks=[Notes()])
    (gossipgrad.transformers.prepare(trainer) if IS_JOB else trainer).train()
    if "evaluates" in case:  # Under DDP, this process computes what it would get alone.
        with torch.no_grad():
            batches = DataLoader(DATA[:40], args.per_device_eval_batch_size)
            alone = [net.eval()(**each, num_items_in_batch=each["labels"].ne(-100).sum())["loss"] for each in batches]
        case.numbers.append(trainer.evaluate(DATA[:40])["eval_loss"] if IS_JOB else torch.stack(alone).mean().item())


def with_trl(case: Case, net: Net) -> None:
    """Trains a Llama by DPO, in place of `net`."""
    import datasets
    import tokenizers
    import transformers
    import trl

    characters = tokenizers.Tokenizer(tokenizers.models.BPE({chr(code): code for code in range(128)}, []))
    tokenizer = transformers.PreTrainedTokenizerFast(tokenizer_object=characters, pad_token="\0", eos_token="\2")
    rows = [f"{number**7:o}"[-12:] for number in range(100, 100 + len(DATA))]
    pairs = [{"prompt": row[:4], "chosen": row[4:], "rejected": row[:5:-1]} for row in rows]
    sizes = {"hidden_size": 8, "intermediate_size": 8, "num_hidden_layers": 1, "num_attention_heads": 1}
    model = transformers.LlamaForCausalLM(transformers.LlamaConfig(vocab_size=128, **sizes))
    reference = copy.deepcopy(model)

    @model.model.embed_tokens.register_forward_pre_hook
    def take_time(_: object, inputs: tuple[torch.Tensor]) -> None:
        case.batches.append(len(inputs[0]) // 2)
        compute(case.batches[-1])

    args = trl.DPOConfig(
        OUT / "run", use_cpu=True, disable_tqdm=True, report_to="none", optim="sgd", learning_rate=0.3, bf16=False,
        num_train_epochs=case.epochs, per_device_train_batch_size=case.batch_size, save_strategy="no",
        gradient_checkpointing=False, ddp_find_unused_parameters=False,
    )  # fmt: skip
    data = datasets.Dataset.from_list(pairs)
    trainer = trl.DPOTrainer(model, reference, args, train_dataset=data, processing_class=tokenizer)
    (gossipgrad.transformers.prepare(trainer) if IS_JOB else trainer).train()
    case.numbers += model.lm_head.weight.flatten().tolist()


def with_lightning(case: Case, net: Net) -> None:
    import lightning.pytorch as pl

    logging.getLogger("lightning.pytorch").setLevel(logging.ERROR)
    warnings.filterwarnings("ignore", module="lightning")

    class Module(pl.LightningModule):
        def training_step(self, batch: dict[str, torch.Tensor]) -> torch.Tensor:
            self.log("loss", loss := net(**batch)["loss"], sync_dist=True)
            if "manual" in case:
                self.optimizers().zero_grad()
                self.manual_backward(loss)
                self.optimizers().step()
                self.lr_schedulers().step()
            return loss

        def on_train_batch_end(self, _: Any, __: Any, index: int) -> None:
            if case.accumulate == 1 or (index + 1) % case.accumulate == 0:
                case.facts.append(["batch", self.global_step, index])

        def validation_step(self, batch: dict[str, torch.Tensor]) -> None:
            case.facts.append(["validation", self.global_step])
            case.numbers.append(net(**batch)["loss"].item())

        def configure_optimizers(self) -> Any:
            optimizer = torch.optim.SGD(self.parameters(), 0.3)
            linear = torch.optim.lr_scheduler.LinearLR(optimizer, 1, 0.1, self.trainer.estimated_stepping_batches)
            return [optimizer], [{"scheduler": linear, "interval": "step"}]

    module = Module()
    module.net, module.automatic_optimization = net, "manual" not in case
    processes = int(os.environ.get("WORLD_SIZE", 1))
    how = {"strategy": gossipgrad.lightning.Strategy()} if IS_JOB else {"strategy": "ddp", "devices": processes}
    trainer = pl.Trainer(
        max_epochs=case.epochs, accumulate_grad_batches=case.accumulate, val_check_interval=13, logger=False,
        enable_checkpointing=False, enable_progress_bar=False, enable_model_summary=False, accelerator="cpu", **how,
    )  # fmt: skip
    trainer.fit(module, case.loader(), DataLoader(DATA[:8], 4))
    case.facts.append(["end", trainer.global_step, round(trainer.optimizers[0].param_groups[0]["lr"], 2)])


def with_accelerate(case: Case, net: Net) -> None:
    import accelerate

    accumulation = {} if "plain" in case else {"gradient_accumulation_steps": 1}
    accelerator = accelerate.Accelerator(cpu=True, **accumulation)
    accelerator.gradient_accumulation_steps = case.accumulate
    optimizer = torch.optim.SGD(net.parameters(), 0.3)
    parts = net, optimizer, case.loader(), torch.optim.lr_scheduler.LinearLR(optimizer, 1, 0.1, 30 * case.epochs)
    model, optimizer, loader, scheduler = (
        gossipgrad.accelerate.prepare(accelerator, *parts, epochs=case.epochs)
        if IS_JOB
        else accelerator.prepare(*parts)
    )
    if "counts" in case:
        case.facts.append(["length", len(loader)])

    def train(batch: dict[str, torch.Tensor]) -> None:
        accelerator.backward(model(**batch)["loss"])
        if accelerator.sync_gradients:
            accelerator.clip_grad_norm_(model.parameters(), 0.3)
        optimizer.step()
        scheduler.step()
        optimizer.zero_grad()

    steps = 0
    for _ in loader.epochs() if IS_JOB else range(case.epochs):
        told, before = len(loader) if "length" in case else None, len(case.batches)
        for batch in loader:
            if "plain" in case or "by-hand" in case:
                train(batch)
            else:
                with accelerator.accumulate(model):
                    train(batch)
            steps += accelerator.sync_gradients
            assert len(accelerator.gather_for_metrics(batch["x"])) <= accelerator.num_processes * case.batch_size
        assert len(case.batches) - before == len(loader) == (told or len(loader))
        case.facts.append(["end", steps, round(scheduler.get_last_lr()[0], 2)])
    global end
    end = accelerator.end_training


end = dist.destroy_process_group
for each in map(Case, sys.argv[4:]):
    globals()[f"with_{FRAMEWORK}"](each, trained := Net(each))
    numbers = [*trained.weight.flatten().tolist(), *each.numbers]
    record = {"batches": each.batches, "facts": each.facts, "numbers": numbers}
    (OUT / f"{each.name}-{dist.get_rank()}.json").write_text(json.dumps(record))
end()
