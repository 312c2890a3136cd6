# SPDX-License-Identifier: Apache-2.0
"""Adds the package's callbacks to each call of Trainer.train(). Import it only after transformers.trainer."""

from __future__ import annotations

import collections
import contextlib
import os
from collections.abc import Callable
from typing import Any

from ..._base.wrapping import wrap
from ..._compression.setting import RESUME_VARIABLE, is_on
from ..._compression.transport.workers import Workers
from ..._protocol.messages import Request
from ..._session import connection
from ..progress import Progress
from .checkpoints import Checkpoints
from .notice import Notice, shield_loaders
from .peers import Peers
from .reports import ReportProgress
from .saving import SaveOnNotice


class TrainerHook:
    """Serves all Trainers of a process, one at a time. `traffic` returns the `next` of the step that has ended."""

    def __init__(self, workers: Workers, progress: Progress, traffic: Callable[[], Request]) -> None:
        self._workers = workers
        self._progress = progress
        self._reports = ReportProgress(workers, traffic)
        self._resumes = is_on(RESUME_VARIABLE)
        self._trainings = collections.Counter[str]()  # By output directory.

    def install(self, trainer_class: type) -> None:
        wrap(trainer_class, "train", self._train)
        if self._resumes:
            shield_loaders()

    def _train(
        self, original: Any, trainer: Any, /, resume_from_checkpoint: Any = None, *args: Any, **kwargs: Any
    ) -> Any:
        if connection.has_joined() or self._progress.has_trainer:
            return original(trainer, resume_from_checkpoint, *args, **kwargs)
        is_search = (args[0] if args else kwargs.get("trial")) is not None
        with contextlib.ExitStack() as stack:
            self._progress.has_trainer = True
            stack.callback(setattr, self._progress, "has_trainer", False)
            self._reports.reports_saves = True
            self._reports.saves_on_notice = False
            callbacks: list[Any] = [self._reports]
            if self._resumes and is_search:
                self._workers.warn(f"{RESUME_VARIABLE} does not apply to a hyperparameter search")
            elif self._resumes:
                peers = Peers(trainer.args)
                checkpoints = self._checkpoints(trainer.args, peers, resume_from_checkpoint)
                resume_from_checkpoint = checkpoints.choose()
                notice = stack.enter_context(Notice())
                self._reports.reports_saves = False
                self._reports.saves_on_notice = notice.can_listen
                callbacks.append(SaveOnNotice(trainer, peers, checkpoints, notice, self._reports, stack))
            for callback in callbacks:
                trainer.add_callback(callback)
                stack.callback(trainer.pop_callback, callback)
            return original(trainer, resume_from_checkpoint, *args, **kwargs)

    def _checkpoints(self, args: Any, peers: Peers, requested: Any) -> Checkpoints:
        if args.save_only_model:
            self._workers.fail(f"{RESUME_VARIABLE}=1 needs the optimizer's state: set save_only_model=False")
        directory = os.path.realpath(args.output_dir)
        self._trainings[directory] += 1
        return Checkpoints(args, peers, self._workers, self._trainings[directory], requested)
