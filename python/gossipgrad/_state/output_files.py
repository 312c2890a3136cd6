# SPDX-License-Identifier: Apache-2.0
"""Notices the files of the job's output that have stayed on the disk of an earlier rank 0."""

from __future__ import annotations

import functools
import os
import zlib
from collections.abc import Iterator
from itertools import islice
from typing import TypedDict

from .._base.errors import Warn

_MAX_FILES = 1000
_MAX_NAMES_SHOWN = 5
_SAMPLE_BYTES = 1 << 16
_Checksums = dict[str, int]  # by the path within the output directory


class Listing(TypedDict):
    """What rank 0 knows of the output."""

    origin: str  # tells rank 0's directory from any other
    saved: _Checksums  # in that directory
    lost: _Checksums  # saved by those before it, and not again


class OutputFiles:
    """Remembers what rank 0 has saved in the output directory, for its successor and in checkpoints.

    A file is lost unless this directory has the same content, or the script writes it again here.

    Args:
        directory: is "" for a job without one.
        since: is when the job came to this disk, in nanoseconds. Older files are its input, such as the output of an
            earlier job. It is 0 for a directory that outlives the machine, and so needs no watching.
    """

    def __init__(self, directory: str, since: int, warn: Warn) -> None:
        self._directory = directory if since else ""
        self._since = since
        self._warn = warn
        inode = os.stat(directory).st_ino if os.path.isdir(self._directory) else 0
        self._origin = f"{since}-{inode}"  # Workers of one host may get a job in the same tick of the disk's clock.
        self._received = Listing(origin=self._origin, saved={}, lost={})
        self._lacking: dict[str, tuple[int, int]] = {}  # rank 0's checksum, and the change time of the file here
        self.is_writer = False

    def listing(self) -> Listing:
        """Returns rank 0's listing: on another worker, the newest that it has received."""
        if not self.is_writer:
            return self._received
        lost = self._lost()
        paths = (path for path in self._paths() if path not in lost and self._change_time(path) > self._since)
        saved = {path: self._checksum(path) for path in islice(paths, _MAX_FILES)}
        return Listing(origin=self._origin, saved=saved, lost=dict(islice(lost.items(), _MAX_FILES)))

    def receive(self, listing: Listing) -> None:
        """Takes rank 0's listing, or a checkpoint's."""
        if not self._directory:
            return
        self._received = listing
        # In this very directory, the script itself has made every change since.
        files = listing["lost"] if listing["origin"] == self._origin else listing["lost"] | listing["saved"]
        self._lacking = {
            path: (checksum, self._change_time(path))
            for path, checksum in files.items()
            if self._checksum(path) != checksum
        }

    def warn_of_lost(self) -> None:
        """Rank 0 calls this when training ends. Until then its script may save the same files again."""
        lost = self._lost()
        if not lost:
            return
        names = sorted({_shown_name(path) for path in lost}, key=lambda name: (name.startswith("files in "), name))
        shown = ", ".join(names[:_MAX_NAMES_SHOWN])
        if len(names) > _MAX_NAMES_SHOWN:
            shown += f" and {len(names) - _MAX_NAMES_SHOWN} more"
        other = next(filter(self._change_time, sorted(lost)), None)
        beware = f"The {other} in it is another version. " if other else ""
        self._warn(
            f"model.output lacks {shown}, which an earlier rank 0 saved in a directory of its own. {beware}If you "
            "need them, keep the best weights in a tracked object (docs/pytorch.md), or save on a shared disk"
        )

    def _lost(self) -> _Checksums:
        return {path: checksum for path, (checksum, time) in self._lacking.items() if self._change_time(path) == time}

    def _paths(self) -> Iterator[str]:
        for parent, directories, names in os.walk(self._directory):
            directories[:] = filter(_is_listed, directories)
            paths = (os.path.join(parent, name) for name in filter(_is_listed, names))
            yield from (os.path.relpath(path, self._directory) for path in paths if os.path.isfile(path))

    def _change_time(self, path: str) -> int:
        """Returns 0 for a missing file. A copy or a move may keep a file's own time, but not that of its inode."""
        try:
            return os.stat(os.path.join(self._directory, path)).st_ctime_ns
        except OSError:
            return 0

    def _checksum(self, path: str) -> int:
        return _sampled_checksum(os.path.join(self._directory, path), self._change_time(path))


@functools.lru_cache(maxsize=2 * _MAX_FILES)
def _sampled_checksum(path: str, _change_time: int) -> int:
    """Reads only the start, the middle and the end of a large file. Returns -1 if it cannot be read."""
    try:
        with open(path, "rb") as file:
            size = os.fstat(file.fileno()).st_size
            offsets = (0, size // 2, max(size - _SAMPLE_BYTES, 0))
            samples = [os.pread(file.fileno(), _SAMPLE_BYTES, offset) for offset in offsets]
    except OSError:
        return -1
    return zlib.crc32(b"".join([str(size).encode(), *samples]))


def _is_listed(name: str) -> bool:
    return name.isprintable() and not name.startswith(".")


def _shown_name(path: str) -> str:
    top, separator, _ = path.partition(os.sep)
    return f"files in {top}" if separator else top
