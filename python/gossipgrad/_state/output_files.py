# SPDX-License-Identifier: Apache-2.0
"""Notices the files of the job's output that have stayed on the disk of an earlier rank 0."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import TypedDict

from .._base.errors import Warn

_MAX_FILES = 1000
_MAX_FILES_SHOWN = 3


class Listing(TypedDict):
    """What rank 0 knows of the output. Paths are relative to its directory."""

    since: int  # of rank 0's directory, which this also tells from any other
    saved: list[str]  # in that directory
    lost: list[str]  # saved by those before it, and not again


class OutputFiles:
    """Remembers what rank 0 has saved in the output directory, for its successor and in checkpoints.

    Args:
        directory: is "" for a job without one.
        since: is when the job came to this disk, in nanoseconds. Older files are its input, such as the output of an
            earlier job. It is 0 for a directory that outlives the machine.
    """

    def __init__(self, directory: str, since: int, warn: Warn) -> None:
        self._directory = directory
        self._since = since
        self._warn = warn
        self._lacking: list[str] = []
        self._received = Listing(since=since, saved=[], lost=[])
        self.is_writer = False

    def listing(self) -> Listing:
        """Returns rank 0's listing: on another worker, the newest that it has received."""
        if not self.is_writer:
            return self._received
        saved = list(islice(self._saved_here(), _MAX_FILES))
        return Listing(since=self._since, saved=saved, lost=self._not_saved_here(self._lacking)[:_MAX_FILES])

    def receive(self, listing: Listing) -> None:
        """Takes the listing that rank 0 has just made."""
        self._received = listing
        self._lacking = self._not_saved_here([*listing["lost"], *listing["saved"]])

    def resume(self, listing: Listing) -> None:
        """Takes a checkpoint's listing. If it is of this very directory, the script has deleted what is missing."""
        self.receive(listing)
        if listing["since"] == self._since:
            self._lacking = self._not_saved_here(listing["lost"])

    def warn_of_lost(self) -> None:
        """Rank 0 calls this when training ends. Until then its script may save the same files again."""
        lost = self._not_saved_here(self._lacking)
        if not lost:
            return
        shown = ", ".join(lost[:_MAX_FILES_SHOWN])
        if len(lost) > _MAX_FILES_SHOWN:
            shown += f" and {len(lost) - _MAX_FILES_SHOWN} more"
        older = next((path for path in lost if os.path.exists(os.path.join(self._directory, path))), None)
        beware = f"The {older} in it is an older one, which came with the script. " if older else ""
        self._warn(
            f"model.output lacks {shown}, which an earlier rank 0 saved in a directory of its own. {beware}Keep the "
            "best weights in a tracked object (docs/pytorch.md), or save on a disk that all workers share"
        )

    def _saved_here(self) -> Iterator[str]:
        for parent, directories, names in os.walk(self._directory):
            directories[:] = filter(_is_listed, directories)
            paths = (os.path.relpath(os.path.join(parent, name), self._directory) for name in filter(_is_listed, names))
            yield from filter(self._is_saved_here, paths)

    def _not_saved_here(self, paths: Iterable[str]) -> list[str]:
        """A job without an output directory lacks nothing, whatever the job that it resumes had."""
        return sorted({path for path in paths if self._directory and not self._is_saved_here(path)})

    def _is_saved_here(self, path: str) -> bool:
        # A copy or a move may keep a file's own time, but not that of its inode.
        try:
            return os.lstat(os.path.join(self._directory, path)).st_ctime_ns > self._since
        except OSError:
            return False


def _is_listed(name: str) -> bool:
    return name.isprintable() and not name.startswith(".")
