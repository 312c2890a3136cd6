# SPDX-License-Identifier: Apache-2.0
"""The code and the versions that workers compare before the first step. A trait that is absent is never a mismatch."""

from __future__ import annotations

import codecs
import contextlib
import hashlib
import os
import sys
from pathlib import Path

Traits = dict[str, str]

MAX_FIELDS = 16  # of a sample
_MAX_FILES = 64 - MAX_FIELDS - 3  # beside two versions and the further modules
_MAX_NAME_BYTES = 200
_MAX_SOURCE_BYTES = 1 << 22


def digest(value: object) -> str:
    return "#" + hashlib.sha256(ascii(value).encode()).hexdigest()[:16]


def is_valid_name(name: str) -> bool:
    return name.isprintable() and len(name.encode()) <= _MAX_NAME_BYTES


def of_program() -> Traits:
    """Never raises."""
    traits = {}
    with contextlib.suppress(Exception):  # a script can put anything into sys.modules
        for package in ("torch", "gossipgrad"):
            traits[f"the version of {package}"] = ".".join(sys.modules[package].__version__.split(".")[:2])
        files = _file_digests()
        for name in list(filter(is_valid_name, files))[:_MAX_FILES]:
            traits[name] = files.pop(name)
        if files:  # the name is equal only on workers that have imported the same ones
            traits[f"one of {len(files)} further modules (set {digest(list(files))[1:9]})"] = digest(files)
    return traits


def own_files() -> set[Path]:
    """The sources of the loaded modules that belong to no installed library."""
    libraries = tuple(f"{path}/" for path in (Path(os.__file__).parent, Path(__file__).parents[1]))
    files, package = set(), _main_package()
    for name, module in sys.modules.copy().items():
        with contextlib.suppress(AttributeError, TypeError):
            file = object.__getattribute__(module, "__file__")  # getattr() would load a lazy module
            is_library = file.startswith(libraries) or "/site-packages/" in file or "/dist-packages/" in file
            if file.endswith(".py") and os.path.isabs(file) and (not is_library or name.split(".")[:1] == package[:1]):
                files.add(Path(os.path.realpath(file)))
    return files | {_script()}


def _script() -> Path:
    return Path(os.path.realpath(vars(sys.modules["__main__"]).get("__file__", "<stdin>")))


def _main_package() -> list[str]:
    """The parts of its name, under `python -m`."""
    return list(filter(None, (sys.modules["__main__"].__package__ or "").split(".")))


def _file_digests() -> Traits:
    """The script comes first, and then the modules nearest to it."""
    script, digests = _script(), {}
    root = script.parents[len(_main_package())]
    for path in sorted(own_files(), key=lambda path: (path != script, len(path.parts), path)):
        with contextlib.suppress(OSError, ValueError):
            name = path.relative_to(root)
            # Hidden directories hold caches of generated code.
            if path.is_file() and not any(part.startswith(".") for part in name.parent.parts):
                with path.open("rb") as file:
                    lines = file.read(_MAX_SOURCE_BYTES + 1).removeprefix(codecs.BOM_UTF8).splitlines()
                    if file.tell() <= _MAX_SOURCE_BYTES:
                        digests[str(name)] = digest(lines)
    return digests
