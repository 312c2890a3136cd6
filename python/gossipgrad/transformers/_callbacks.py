# SPDX-License-Identifier: Apache-2.0
"""Keeps a Trainer's counters at the job's position, and its state in the job."""

import copy
import functools
import json
from typing import Any

import torch
from transformers import DefaultFlowCallback, TrainerCallback
from transformers.trainer_callback import ExportableState

from .._adapter.feed import ONE_EPOCH, Feed
from .._adapter.member import Member, Opaque, Part
from .._adapter.world import world

_COUNTS = ("total_flos", "num_input_tokens_seen")
_KEPT = ("best_metric", "best_global_step", "best_model_checkpoint", "log_history", *_COUNTS)
_DECISIONS = ("should_log", "should_evaluate", "should_save")
_RANK_NAMES = {"is_world_process_zero", "is_local_process_zero", "is_main_process", "should_save", "process_index"}


class Flow(DefaultFlowCallback):  # type: ignore[misc]  # it has no types
    """The first callback."""

    feed: Feed  # set when train() knows its data

    def __init__(self, trainer: Any, member: Member) -> None:
        self._trainer, self._member = trainer, member
        self.is_summed = member.is_summed

    def on_train_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        trainer, member, optimizer, first = self._trainer, self._member, self._trainer.optimizer, state.global_step
        while hasattr(optimizer, "accelerator_state"):
            optimizer = optimizer.optimizer
        tracked = [Opaque(self._records, self._load_records), trainer.lr_scheduler, trainer.accelerator.scaler]
        member.adopt(trainer.model, [optimizer], tracked, [trainer.lr_scheduler])
        for each in self._stateful():
            member.track(Part(type(each).__name__, functools.partial(_attributes, each), vars(each).update))
        if not self.feed.epoch_steps and "epoch" in (args.eval_strategy, args.save_strategy):
            member.warn(ONE_EPOCH.format("eval_steps and save_steps"))
        kinds = [kind for kind in ("eval", "save") if getattr(args, f"{kind}_strategy") == "steps"]
        intervals = [int(getattr(state, f"{kind}_steps")) for kind in kinds]
        stops = [step for interval in intervals if interval for step in range(0, state.max_steps, interval)]
        self.feed.start(state.max_steps, stops, first, args.data_seed, counts_steps=args.max_steps > 0)
        member.on_succession(self._start_reporters)
        self._show_step(state)
        self.show_rank()
        trainer._initial_global_step = trainer._globalstep_last_logged = state.global_step
        trainer._initial_num_input_tokens_seen = state.num_input_tokens_seen
        args.eval_on_start &= not world.joins
        # Two sums since the last log: of the steps' losses times this worker's fractions, and of those fractions.
        self._sums = torch.zeros(2, device=args.device)

    def on_epoch_begin(self, *_: Any, **__: Any) -> None:
        self.feed.resume()
        self._epoch, self._has_trained = self.feed.epoch, False
        self.bundles = 0  # That the Trainer has been given in this epoch.

    def take_batches(self) -> list[Any]:
        feed, trainer = self.feed, self._trainer
        trainer.control.should_training_stop |= not feed.resume()
        self._loss_before = trainer._tr_loss.clone()
        return [feed.fetch() for _ in range(feed.count)]

    def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._sums[0] += (self._trainer._tr_loss - self._loss_before) * self.feed.fraction
        self._sums[1] += self.feed.fraction
        self._before, self._has_trained = self._step, True
        self.feed.note_update()
        self._follow(args, state, control)

    def take_mean_loss(self) -> torch.Tensor:
        """Returns the workers' mean loss of a step since the last call. Every process must call it in the same step."""
        sums, self._sums = self._sums, torch.zeros_like(self._sums)
        return world.ratio("loss", sums)

    def end_step(self, args: Any, state: Any, control: Any) -> None:
        """After all callbacks."""
        feed = self.feed
        if self._step == self._before and not control.should_training_stop:  # the callbacks have had this number
            control.should_evaluate = control.should_save = False
        if feed.count and control.should_training_stop:
            feed.stop()
        elif feed.index:
            feed.end_step()
            self._follow(args, state, control)
        if feed.is_done:  # perhaps by the callback of one worker
            votes = world.collect("barrier", [getattr(control, name) for name in _DECISIONS])
            vars(control).update(zip(_DECISIONS, map(any, zip(*filter(None, votes)))), should_training_stop=True)
        control.should_epoch_stop |= feed.epoch > self._epoch

    def _follow(self, args: Any, state: Any, control: Any) -> None:
        """After a loss, the job's step may be the same as before, or two further."""
        before = self._step
        self._show_step(state)
        for state.global_step in range(before + 1, self._step + 1):
            super().on_step_end(args, state, control)
        if not (self.feed.count or self.feed.is_done):  # The workers may have estimated these.
            own = [control.should_log, *(getattr(state, name) for name in _COUNTS)]
            (control.should_log, *_), *counts = zip(*world.collect("counts", own, optional=True))
            vars(state).update({name: sum(each) // len(each) for name, each in zip(_COUNTS, counts)})

    def on_epoch_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        if not control.should_training_stop:
            self.feed.skip_to_epoch(self._epoch + 1)
        elif self.feed.count:
            self.feed.stop()
        if self._has_trained:
            super().on_epoch_end(args, state, control)

    def on_log(self, args: Any, state: Any, control: Any, logs: dict[str, Any], **_: Any) -> None:
        for name in logs.keys() & ("loss", "eval_loss", "eval_accuracy"):
            self._member.log(name, logs[name])

    def on_train_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        if args.load_best_model_at_end and state.best_global_step and not state.best_model_checkpoint and world.leads:
            self._member.warn(
                f"load_best_model_at_end found no checkpoint-{state.best_global_step} in {args.output_dir}, so the "
                "result is the last model. Keep output_dir on storage that all workers share"
            )
        self.feed.finish(is_final=False)

    def _show_step(self, state: Any) -> None:
        feed = self.feed
        state.global_step = self._step = feed.step + feed.offset
        within = (feed.step - feed.epoch * feed.epoch_steps) * feed.accumulate
        state.epoch = feed.epoch + within / (feed.epoch_batches or state.max_steps * feed.accumulate)

    def show_rank(self) -> None:
        trainer, state = self._trainer, self._trainer.state
        state.is_world_process_zero = trainer.is_world_process_zero()
        state.is_local_process_zero = trainer.is_local_process_zero()

    def _start_reporters(self) -> None:
        """Callbacks set up their logs and progress bars only on process zero."""
        trainer = self._trainer
        self.show_rank()
        for callback in trainer.callback_handler.callbacks if trainer.is_in_train else ():
            is_theirs = any(kind.__module__.startswith("transformers.") for kind in type(callback).__mro__[:-2])
            if (is_theirs or _RANK_NAMES & _names_in(callback.on_train_begin)) and callback is not self:
                if hasattr(callback, "_initialized"):
                    callback._initialized = False
                handler = copy.copy(trainer.callback_handler)
                handler.callbacks = [callback]
                handler.call_event("on_train_begin", trainer.args, trainer.state, trainer.control)

    def _stateful(self) -> list[Any]:
        return [each for each in self._trainer.callback_handler.callbacks if isinstance(each, ExportableState)]

    def _records(self) -> str:
        kept = {name: getattr(self._trainer.state, name) for name in _KEPT}
        return json.dumps([kept, [], [], self.feed.offset], default=_plain)

    def _load_records(self, text: str) -> None:
        """Earlier releases have the callbacks in the second place, and no offset."""
        kept, callbacks, _, *offset = json.loads(text)
        self.feed.offset = sum(offset)
        for owner, values in zip([self._trainer.state, *self._stateful()], [kept, *callbacks]):
            vars(owner).update(values)


def _names_in(hook: Any) -> set[str]:
    return set(getattr(getattr(hook, "__code__", None), "co_names", ()))


def _attributes(callback: Any) -> Any:
    return json.loads(json.dumps(callback.state().get("attributes", {}), default=_plain))


def _plain(value: Any) -> Any:
    return value.tolist() if hasattr(value, "tolist") else str(value)


class StepEnd(TrainerCallback):  # type: ignore[misc]
    """The last callback."""

    def __init__(self, flow: Flow) -> None:
        self._flow = flow

    def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._flow.end_step(args, state, control)

    def on_train_end(self, *_: Any, **__: Any) -> None:
        self._flow.feed.finish(is_final=True)
