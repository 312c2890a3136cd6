# SPDX-License-Identifier: Apache-2.0
"""Tells the worker a Trainer's start, steps, loss and saves. It changes nothing in the training."""

from __future__ import annotations

import contextlib
import datetime
import os
import time
from collections.abc import Callable
from typing import Any

from transformers.trainer_callback import TrainerCallback

from ..._compression.setting import is_job
from ..._compression.torch_private import default_store
from ..._compression.transport.worker_link import machine_ranks
from ..._compression.transport.workers import Workers
from ..._protocol.logged_numbers import number
from ..._protocol.messages import Request
from ..progress import learning_rate

_SAVE_SKEW_SECONDS = 10  # A machine's first rank writes the most, so the others rarely end later.
_POLL_SECONDS = 0.01


class ReportProgress(TrainerCallback):  # type: ignore[misc]
    """Serves all trainings of a process. The steps of a later one count on from those of the earlier."""

    def __init__(self, workers: Workers, traffic: Callable[[], Request]) -> None:
        self.saves_on_notice = False
        self.reports_saves = True  # Otherwise another callback calls report_saved().
        self._workers = workers
        self._traffic = traffic
        self._directory = ""
        self._offset = 0
        self._step = 0
        self._unsent: Request | None = None  # A step whose loss is about to be logged.

    def on_train_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        if args.output_dir != self._directory or self._offset + state.global_step < self._step:
            self._offset = self._step
        self._directory = args.output_dir
        self._step = self._offset + state.global_step
        self._workers.join_job(args.device, datetime.timedelta(seconds=args.ddp_timeout))
        self._workers.report_start(
            {
                "op": "start",
                "loaded": state.global_step > 0,
                "first_step": state.global_step,
                "total_steps": int(state.max_steps),
                "saves_on_notice": self.saves_on_notice,
            }
        )

    def on_step_end(self, args: Any, state: Any, control: Any, optimizer: Any = None, **_: Any) -> None:
        self._send_step()
        self._step = max(self._step, self._offset + state.global_step)
        self._unsent = {**self._traffic(), "step": self._step, "learning_rate": learning_rate(optimizer)}
        is_epochs_last = float(state.epoch).is_integer() or control.should_training_stop
        if not (control.should_log or (args.logging_strategy == "epoch" and is_epochs_last)):
            self._send_step()

    def on_log(self, args: Any, state: Any, control: Any, logs: Any = None, **_: Any) -> None:
        if self._unsent and isinstance(loss := (logs or {}).get("loss"), (int, float)):
            self._unsent["logged"] = {"loss": number(loss)}
        self._send_step()

    def on_train_end(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._send_step()

    def _send_step(self) -> None:
        if self._unsent:
            self._workers.report(self._unsent)
            self._unsent = None

    def on_save(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        if self.reports_saves and is_job() and (args.world_size == 1 or self._has_machine_saved()):
            self.report_saved()

    def report_saved(self) -> None:
        """Returns when the worker knows that the files of the present step are whole."""
        self._send_step()
        self._workers.report_saved(self._step)

    def _has_machine_saved(self) -> bool:
        """Counts the machine's ranks in torch's store. A collective would hang a program that saves on some only."""
        ranks = machine_ranks()
        if ranks == 1:
            return True
        key = f"gossipgrad/saved/{os.environ.get('GROUP_RANK')}/{self._step}"
        deadline = time.monotonic() + _SAVE_SKEW_SECONDS
        with contextlib.suppress(RuntimeError, ValueError):  # The store has ended with rank 0.
            store = default_store()
            arrived = store.add(key, 1)
            while arrived % ranks and self._workers.has_link and time.monotonic() < deadline:
                time.sleep(_POLL_SECONDS)
                arrived = store.add(key, 0)
            return bool(arrived % ranks == 0)
        return False
