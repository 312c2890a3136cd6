# SPDX-License-Identifier: Apache-2.0
"""Makes all ranks of a Trainer save at one step, and exit, once any of them has had a notice."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable
from typing import Any

from transformers.trainer_callback import TrainerCallback

from .checkpoints import Checkpoints
from .notice import EXIT_STATUS, Notice
from .peers import Peers
from .reports import ReportProgress

_SLOW_STEP_SECONDS = 2  # After such a step a round trip costs little, and one more step much of the grace period.
_EVALUATION_SECONDS = 5  # An evaluation may continue for so long after a notice.


class SaveOnNotice(TrainerCallback):  # type: ignore[misc]
    """Serves one call of train(), on every rank. `cleanup` ends with that call.

    A vote begins after each step and is read after the next, so it travels while the ranks compute.
    """

    def __init__(
        self,
        trainer: Any,
        peers: Peers,
        checkpoints: Checkpoints,
        notice: Notice,
        reports: ReportProgress,
        cleanup: contextlib.ExitStack,
    ) -> None:
        self._trainer = trainer
        self._peers = peers
        self._checkpoints = checkpoints
        self._notice = notice
        self._reports = reports
        self._cleanup = cleanup
        self._open_vote: Callable[[], list[bool]] | None = None
        self._step_began = 0.0
        self._step_seconds = 0.0
        # The rest is equal on all ranks.
        self._is_stopping = False
        self._is_overdue = False
        self._has_slow_steps = False
        self._first_step = 0
        self._saved_step = 0
        self._awaits_epoch_end = False  # A resume after an epoch's last step would skip its hooks and its evaluation.

    def _vote(self, waits: bool) -> None:
        self._read_vote()
        received_at = self._notice.received_at
        is_overdue = received_at is not None and time.monotonic() > received_at + _EVALUATION_SECONDS
        is_slow = self._step_seconds > _SLOW_STEP_SECONDS
        self._open_vote = self._peers.start_vote(received_at is not None, is_overdue, is_slow)
        if waits or self._has_slow_steps or self._peers.size == 1:
            self._read_vote()

    def _read_vote(self) -> None:
        if self._open_vote:
            self._is_stopping, self._is_overdue, self._has_slow_steps = self._open_vote()
            self._open_vote = None

    def _exit_if_saved(self, state: Any) -> None:
        if self._is_stopping and self._saved_step == state.global_step and not self._awaits_epoch_end:
            self._read_vote()
            self._peers.say(f"SIGTERM: exiting with status {EXIT_STATUS}; a restart resumes at step {self._saved_step}")
            self._notice.exit()

    def _needs_save(self, state: Any) -> bool:
        return self._is_stopping and self._saved_step != state.global_step and not self._awaits_epoch_end

    def _plan_save(self, state: Any, control: Any) -> None:
        control.should_save |= self._needs_save(state)
        if control.should_save and self._saved_step != state.global_step:
            self._checkpoints.invalidate(state.global_step)

    def on_train_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        handler = self._trainer.callback_handler  # It has put restored callbacks behind this one, which must be last.
        handler.callbacks = [*(each for each in handler.callbacks if each is not self), self]
        self._first_step = state.global_step
        self._saved_step = state.global_step
        self._notice.listen()
        self._vote(waits=True)
        self._exit_if_saved(state)
        if state.global_step >= state.max_steps:
            self._peers.say(f"all {state.max_steps} steps are done; to train again, use another output_dir")
            control.should_training_stop = True
            # Trainer reads that flag only after a step, so it would take one too many.
            self._cleanup.callback(setattr, self._trainer, "get_batch_samples", self._trainer.get_batch_samples)
            self._trainer.get_batch_samples = lambda *_, **__: ([], None)

    def on_step_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._step_began = time.monotonic()

    def on_step_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._step_seconds = time.monotonic() - self._step_began
        self._notice.listen()
        self._vote(waits=state.global_step == self._first_step + 1)
        is_last = control.should_training_stop or control.should_epoch_stop
        self._awaits_epoch_end = is_last or float(state.epoch).is_integer()
        self._plan_save(state, control)

    def on_epoch_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._awaits_epoch_end = False
        self._vote(waits=True)
        if state.global_step == self._first_step:
            control.should_save = False
        elif state.global_step >= state.max_steps and state.global_step != self._saved_step:
            control.should_save = True  # Otherwise a notice after train() would cost all steps since the last save.
        self._plan_save(state, control)
        if not (control.should_evaluate or control.should_save):
            self._exit_if_saved(state)

    def on_prediction_step(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._vote(waits=False)
        if self._is_overdue:
            self._peers.say(f"SIGTERM: abandoning the evaluation of step {state.global_step}, which is not repeated")
            self._awaits_epoch_end = False
            self._save_now(args, state, control)

    def on_evaluate(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._vote(waits=True)
        control.should_save |= self._needs_save(state)

    def on_save(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._checkpoints.mark_complete(state.global_step)
        self._saved_step = state.global_step
        self._reports.report_saved()
        self._vote(waits=True)  # Also keeps each rank from exiting before all workers know of the save.
        self._exit_if_saved(state)

    def on_epoch_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        if self._is_stopping:  # With save_strategy="best", an evaluation overrules should_save.
            self._save_now(args, state, control)

    def on_train_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._vote(waits=True)
        if self._is_stopping and not args.load_best_model_at_end:
            self._save_now(args, state, control)
        elif self._is_stopping:  # The weights are no longer those of this step.
            self._notice.exit()

    def _save_now(self, args: Any, state: Any, control: Any) -> None:
        """Saves and exits where Trainer does not read should_save. Its own JITCheckpointCallback saves in this way."""
        self._exit_if_saved(state)
        self._checkpoints.invalidate(state.global_step)
        self._trainer._save_checkpoint(self._trainer.model_wrapped, trial=None)
        self._trainer.callback_handler.on_save(args, state, control)
