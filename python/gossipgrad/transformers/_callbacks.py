# SPDX-License-Identifier: Apache-2.0
"""When a Trainer logs, evaluates, saves and stops. DefaultFlowCallback would go by the steps of one worker."""

import json
import math
import os
from typing import Any

import torch
from transformers import TrainerCallback
from transformers.trainer_callback import ExportableState
from transformers.trainer_utils import SaveStrategy

from .._adapter.feed import Feed, Opaque
from .._adapter.member import Member

_KEPT = ("best_metric", "best_global_step", "log_history", "total_flos", "num_input_tokens_seen")
_MIN_ROUND_STEPS = 10  # for saves that do not fall on an evaluation


class Flow(TrainerCallback):  # type: ignore[misc]  # it has no types
    """The first callback."""

    feed: Feed  # set when train() knows its data

    def __init__(self, trainer: Any, member: Member) -> None:
        self._trainer, self.member = trainer, member
        self._step = self._batch = 0
        self._saving, self._save_is_due = trainer.args.save_strategy, False
        self._loss: Any = 0.0  # the sum and number of own batches since the last log, and of all before
        self._batches: Any = 0
        self._totals = [0.0, 0.0]

    def on_train_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        trainer, optimizer = self._trainer, getattr(self._trainer.optimizer, "optimizer", self._trainer.optimizer)
        tracked = [Opaque(self._records, self._load_records), trainer.lr_scheduler, trainer.accelerator.scaler]
        self.member.adopt(trainer.model, [optimizer], tracked, [trainer.lr_scheduler])
        self._saving, self._per_epoch = args.save_strategy, self.feed.epoch_steps or state.max_steps
        self._every: dict[str, int] = {}
        for kind in ("logging", "eval", "save"):
            intervals = {"steps": getattr(state, f"{kind}_steps"), "epoch": self._per_epoch}
            self._every[kind] = int(intervals.get(getattr(args, f"{kind}_strategy"), 0))
        evaluations, saves = self._every["eval"], self._every["save"]
        apart = math.gcd(evaluations, saves) < min(evaluations, saves, _MIN_ROUND_STEPS)
        self.feed.start(state.max_steps, [evaluations] if apart else [evaluations, saves], args.data_seed)
        self._show_step(state)
        args.eval_on_start &= self._step == 0
        state.is_world_process_zero = state.is_local_process_zero = trainer.is_world_process_zero()

    def take_batches(self) -> list[Any]:
        self._batch, batches = 0, self.feed.resume()
        self._trainer.control.should_training_stop |= not batches
        self._counted = self._trainer.state.num_input_tokens_seen, self._trainer.current_flos
        return batches

    def begin_batch(self) -> None:
        self.feed.begin_batch(self._batch)
        self._batch += 1

    def add_loss(self, loss: torch.Tensor) -> None:
        counts = loss.isfinite() | (not self._trainer.args.logging_nan_inf_filter)
        self._loss, self._batches = self._loss + loss.float().where(counts, 0), self._batches + counts.float()

    def correct(self, logs: dict[str, float]) -> None:
        """The Trainer divides by the advance of global_step, which is not the number of this worker's steps."""
        for name in logs.keys() & ("loss", "train_loss") if self._is_due_to_log(logs) else ():
            own = [float(self._loss) * self.feed.per_step, float(self._batches)]
            sums = [sum(map(float, each)) for each in zip(*self.member.gather_processes(list(map(repr, own))))]
            self._totals, self._loss, self._batches = [a + b for a, b in zip(self._totals, sums)], 0.0, 0
            loss, batches = sums if name == "loss" else self._totals
            logs[name] = loss / batches if batches else math.nan
        for name in logs.keys() & ("loss", "eval_loss", "eval_accuracy") if not self.member.status.done else ():
            self.member.log(name, logs[name])

    def _is_due_to_log(self, logs: dict[str, float]) -> bool:
        """Not if a subclass logs a loss of its own."""
        return bool(self._trainer.control.should_log or "train_runtime" in logs)

    def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        before = self._step
        self.feed.advance()
        self._show_step(state)
        self._count_for_all(state, (self._step - before) * self.feed.replicas)
        self._follow_writer()
        is_last = self.member.status.done or self._step == state.max_steps
        due = {kind: bool(every) and (self._step // every > before // every) for kind, every in self._every.items()}
        delay = state.epoch if args.eval_strategy == "epoch" else self._step
        control.should_log |= due["logging"] or (args.logging_first_step and before == 0)
        control.should_log |= is_last and args.logging_strategy == "epoch"
        control.should_evaluate |= (due["eval"] or (is_last and self._every["eval"] > 0)) and args.eval_delay <= delay
        control.should_save |= due["save"] or (is_last and self._every["save"] > 0)
        control.should_epoch_stop = self._step // self._per_epoch > before // self._per_epoch
        control.should_training_stop |= is_last
        self._save_is_due = False

    def on_evaluate(self, args: Any, state: Any, control: Any, metrics: dict[str, Any], **_: Any) -> None:
        if self.member.status.at_round_end:  # unlike GPUs round differently
            metrics.update(self.member.first_value({k: v for k, v in metrics.items() if isinstance(v, float)}))
            self._follow_writer()

    def on_save(self, *_: Any, **__: Any) -> None:
        self._save_is_due = False

    def on_epoch_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        if control.should_training_stop:
            self.member.note_trained()

    def on_train_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        lacks_best = args.load_best_model_at_end and state.best_global_step and not state.best_model_checkpoint
        if lacks_best and self.member.status.leads:
            self.member.warn(
                f"load_best_model_at_end found no checkpoint-{state.best_global_step} in {args.output_dir}, so the "
                "result is the last model. Keep output_dir on storage that all workers share"
            )
        self.member.finish(called=True)  # all get the model that rank 0 has loaded
        self._follow_writer()
        args.save_strategy = self._saving
        state.best_model_checkpoint = self.member.first_value(state.best_model_checkpoint)

    def keep_saves_to_writer(self, control: Any) -> None:
        self._save_is_due |= control.should_save
        control.should_save = self._save_is_due and self.member.status.leads

    def _count_for_all(self, state: Any, shares: int) -> None:
        """This worker's step stands for so many. In lock step, the mean of all such estimates is the exact count."""
        trainer, member, (tokens, flos) = self._trainer, self.member, self._counted
        trainer.current_flos = flos + (trainer.current_flos - flos) * shares
        counts = [tokens + (state.num_input_tokens_seen - tokens) * shares]
        if trainer.args.include_num_input_tokens_seen != "no" and member.status.at_round_end:
            counts = member.gather(counts[0])
        state.num_input_tokens_seen = sum(counts) // len(counts)

    def _show_step(self, state: Any) -> None:
        state.global_step = self._step = self.feed.step
        state.epoch = self._step / self._per_epoch

    def _follow_writer(self) -> None:
        trainer, leads = self._trainer, self.member.status.leads
        args, state = trainer.args, trainer.state
        if self._saving == "best":  # with that, the Trainer saves without asking
            args.save_strategy = self._saving if leads else SaveStrategy.STEPS
        best = os.path.join(args.output_dir, f"checkpoint-{state.best_global_step}")
        if not leads or os.path.exists(os.path.join(best, "trainer_state.json")):
            state.best_model_checkpoint = best if leads else None
        succeeds = trainer.is_world_process_zero() and not state.is_world_process_zero
        state.is_world_process_zero = state.is_local_process_zero = trainer.is_world_process_zero()
        for callback in trainer.callback_handler.callbacks if succeeds else ():
            # The progress bar and the reporters set themselves up only on process zero.
            if any(kind.__module__.startswith("transformers.") for kind in type(callback).__mro__[:-2]):
                if hasattr(callback, "_initialized"):
                    callback._initialized = False
                callback.on_train_begin(args, state, trainer.control, model=trainer.model)

    def _stateful(self) -> list[Any]:
        return [each for each in self._trainer.callback_handler.callbacks if isinstance(each, ExportableState)]

    def _records(self) -> str:
        kept = {name: getattr(self._trainer.state, name) for name in _KEPT}
        callbacks = [each.state().get("attributes", {}) for each in self._stateful()]
        return json.dumps([kept, callbacks, self._totals], default=_plain)

    def _load_records(self, text: str) -> None:
        kept, callbacks, self._totals = json.loads(text)
        for owner, values in zip([self._trainer.state, *self._stateful()], [kept, *callbacks]):
            vars(owner).update(values)


def _plain(value: Any) -> Any:
    return value.tolist() if hasattr(value, "tolist") else str(value)


class Gate(TrainerCallback):  # type: ignore[misc]
    """The last callback: any other may have asked for a save."""

    def __init__(self, flow: Flow) -> None:
        self._flow = flow

    def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._flow.keep_saves_to_writer(control)

    on_evaluate = on_epoch_end = on_log = on_step_end
