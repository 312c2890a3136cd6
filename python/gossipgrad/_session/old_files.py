# SPDX-License-Identifier: Apache-2.0
"""Lets a restarted successor run rank 0's set-up over the files that rank 0 has left (restart.py).

Between join() and the loop, making a directory or link that exists succeeds. A text file that the script opens with "w"
and keeps open is a log, which continues after its old lines. Any other that loses lines keeps them in NAME.old.
"""

from __future__ import annotations

import builtins
import contextlib
import os
import weakref
from collections.abc import Iterator
from pathlib import Path
from typing import Any


@contextlib.contextmanager
def over_old_files() -> Iterator[None]:
    from unittest import mock  # slow to import, and seldom needed

    real_open, real_mkdir, real_symlink = builtins.open, os.mkdir, os.symlink
    logs: list[tuple[Any, Path, bytes]] = []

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
        old = path.read_bytes()
        opened = real_open(file, mode, *args, **kwargs)
        logs.append((weakref.ref(opened), path, old))  # a file that the script drops must close
        return opened

    tolerant = mock.patch.multiple(os, mkdir=mkdir, symlink=symlink)
    with mock.patch("builtins.open", open_file), mock.patch("io.open", open_file), tolerant:
        yield
    for reference, path, old in logs:
        log = reference()
        is_open = log is not None and not log.closed
        if is_open:
            log.flush()
        new = path.read_bytes() if path.is_file() else old
        # A closed file with only the old one's header is a log too, which the loop appends to.
        if old != new and (is_open or old.startswith(new)):
            path.write_bytes(old if old.startswith(new) else old + new)
            if is_open:
                log.seek(0, os.SEEK_END)
        elif old.count(b"\n") > new.count(b"\n"):
            with open(f"{path}.old", "ab") as earlier:
                earlier.write(old)
