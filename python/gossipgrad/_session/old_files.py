# SPDX-License-Identifier: Apache-2.0
"""Lets a restarted successor run rank 0's set-up over the files that rank 0 has left (restart.py).

Between join() and the loop, making a directory or link that exists succeeds. A text file that the script opens with
"w" is a log, and gets its old lines back, if it begins with the same lines or once the script appends to it. Any other
stays as the script has written it; if it loses lines, NAME.old keeps them.
"""

import atexit
import builtins
import contextlib
import json
import os
import weakref
from pathlib import Path
from typing import Any


class OldFiles:
    def __init__(self) -> None:
        self._patches = contextlib.ExitStack()
        self._rewritten: dict[Path, tuple[Any, bytes]] = {}  # a weak reference to the file, and its old content
        self._maybe_logs: dict[Path, tuple[Any, bytes, bytes]] = {}  # with the content after the set-up too

    def begin_set_up(self) -> None:
        from unittest import mock  # slow to import, and seldom needed

        real_open, real_mkdir, real_symlink = builtins.open, os.mkdir, os.symlink

        def mkdir(path: Any, *args: Any, **kwargs: Any) -> None:
            if not os.path.isdir(path):
                real_mkdir(path, *args, **kwargs)

        def symlink(src: Any, dst: Any, *args: Any, **kwargs: Any) -> None:
            if os.path.islink(dst):
                os.unlink(dst)
            real_symlink(src, dst, *args, **kwargs)

        def open_file(file: Any, mode: str = "r", *args: Any, **kwargs: Any) -> Any:
            if "w" not in mode or "b" in mode or isinstance(file, int) or not os.path.isfile(file):
                return real_open(file, mode, *args, **kwargs)
            path = Path(os.fsdecode(file)).absolute()
            old = self._rewritten[path][1] if path in self._rewritten else path.read_bytes()
            opened = real_open(file, mode, *args, **kwargs)
            self._rewritten[path] = (weakref.ref(opened), old)  # a file that the script drops must close
            return opened

        self._patches.enter_context(mock.patch.multiple(os, mkdir=mkdir, symlink=symlink))
        for name in ("builtins.open", "io.open"):
            self._patches.enter_context(mock.patch(name, open_file))
        atexit.register(self.continue_logs)

    def end_set_up(self) -> None:
        self._patches.close()
        while self._rewritten:
            path, (file, old) = self._rewritten.popitem()
            new = _content(path, file())
            may_be_log = new != old and new[-1:] in (b"", b"\n") and not _is_json(old)
            if may_be_log and old.startswith(new):
                _replace(path, file(), old)
                continue
            if old.count(b"\n") > new.count(b"\n"):
                with open(f"{path}.old", "ab") as earlier:
                    earlier.write(old)
            if may_be_log and _is_open(file()):
                self._maybe_logs[path] = (file, old, new)

    def continue_logs(self) -> None:
        """Call after each step."""
        for path, (file, old, first) in list(self._maybe_logs.items()):
            if (now := _content(path, file())) != first:
                del self._maybe_logs[path]
                if now.startswith(first):
                    _replace(path, file(), old + now)


def _is_open(file: Any) -> bool:
    return file is not None and not file.closed


def _content(path: Path, file: Any) -> bytes:
    if _is_open(file):
        file.flush()
    return path.read_bytes() if path.is_file() else b""


def _replace(path: Path, file: Any, content: bytes) -> None:
    if path.is_file():
        path.write_bytes(content)
    if _is_open(file):
        file.seek(0, os.SEEK_END)


def _is_json(content: bytes) -> bool:
    """One document, which nothing may follow. But one whole line may be the first of a log."""
    with contextlib.suppress(ValueError):
        return isinstance(json.loads(content), (dict, list)) and content.find(b"\n") != len(content) - 1
    return False
