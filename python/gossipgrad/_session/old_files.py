# SPDX-License-Identifier: Apache-2.0
"""Lets a restarted successor run rank 0's set-up over the files that rank 0 has left (restart.py).

Between join() and the loop, making a directory or link that exists succeeds. A text file that the script opens with
"w" is a log, and gets its old lines back, if it begins with the same lines or the script only appends to it. Any other
stays as the script has written it; if it is open or loses lines, NAME.old keeps the old content.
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
        self._watched: dict[Path, tuple[Any, bytes, list[bytes]]] = {}  # with each content since the set-up too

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
        atexit.register(self.continue_logs, 0)

    def end_set_up(self) -> None:
        self._patches.close()
        while self._rewritten:
            path, (file, old) = self._rewritten.popitem()
            new, is_open = _content(path, file()), _is_open(file())
            if not is_open and (log := _continued(old, new, new)):
                _replace(path, None, log)
            elif old not in (b"", new) and (is_open or old.count(b"\n") > new.count(b"\n")):
                with open(f"{path}.old", "ab") as earlier:
                    earlier.write(old)
                if is_open:
                    self._watched[path] = (file, old, [new])

    def continue_logs(self, appends: int = 2) -> None:
        """Settles each open file that has changed so often. One change cannot tell an append from a longer rewrite."""
        for path, (file, old, versions) in list(self._watched.items()):
            if (now := _content(path, file())) != versions[-1]:
                versions.append(now)
            grows = all(later.startswith(earlier) for earlier, later in zip(versions, versions[1:]))
            if len(versions) > appends or not grows:
                del self._watched[path]
                if grows and (log := _continued(old, versions[0], now)):
                    _replace(path, file(), log)
                    with contextlib.suppress(OSError):  # the copy is needless, unless it holds an earlier restart's
                        if (copy := Path(f"{path}.old")).read_bytes() == old:
                            copy.unlink()


def _continued(old: bytes, after_set_up: bytes, now: bytes) -> bytes:
    """The old lines and then the new ones; nothing if the file is no log. One line of JSON may be a log's first."""
    if _is_json(old) and (old.find(b"\n") != len(old) - 1 or _is_json(now)):
        return b""
    if after_set_up[-1:] in (b"", b"\n") and old.startswith(after_set_up):
        return old + now[len(after_set_up) :]
    return old + now if now != after_set_up else b""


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
    with contextlib.suppress(ValueError):
        return isinstance(json.loads(content), (dict, list))
    return False
