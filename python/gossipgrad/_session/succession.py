# SPDX-License-Identifier: Apache-2.0
"""What a script does when its worker succeeds a lost rank 0: it runs its callbacks, or restarts."""

from __future__ import annotations

from collections.abc import Callable

from .old_files import OldFiles
from .rank_reads import RankReads
from .worker import Worker


class Succession:
    def __init__(self, worker: Worker) -> None:
        self._worker, self.reads, self.old_files = worker, RankReads(), OldFiles()
        self._callbacks: list[Callable[[], object]] | None = None  # None: the script has given none
        self.restart: Callable[[str], None] = lambda _: None  # returns if it cannot
        if "restarted" in worker.hello:
            self.old_files.begin_set_up()
            worker.warn(
                f"rank 0 was lost, and the script of its successor {worker.hello['restarted']}. It was started again "
                "from the top as rank 0, with its model and tracked objects, and repeats its last step. Other "
                "variables, such as a best score, start afresh. To avoid that, set up logs in job.on_writer(callback)"
            )

    @property
    def lacks_set_up(self) -> bool:
        """This worker has succeeded rank 0, after the script had been told another rank for its set-up."""
        is_successor = self._worker.rank == 0 and self._worker.hello["rank"] != 0
        return is_successor and bool(self.reads.early) and self._callbacks is None

    def on_writer(self, callback: Callable[[], object]) -> None:
        self._callbacks = [*(self._callbacks or ()), callback]
        self.follow()

    def follow(self) -> None:
        """Call before the script continues, if the rank may have changed."""
        self.old_files.continue_logs()
        while self._callbacks and self._worker.rank == self._worker.group.rank == 0:
            self._callbacks.pop(0)()

    def restart_if_unaware(self) -> None:
        """Not if a read is still to come: a needless restart would lose untracked variables."""
        if self.lacks_set_up and not (self.reads.late or self.reads.to_come):
            self.restart("reads its rank only before its loop")

    def end_training(self) -> None:
        self.old_files.continue_logs(appends=1)
        if self.lacks_set_up and not self.reads.late:
            self._worker.warn(
                "rank 0 was lost, and the script has asked for its rank only before the loop. Whatever it left to "
                "rank 0 then, such as logging or saving, has not run since. Test job.is_writer each time instead"
            )
