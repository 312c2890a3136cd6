# SPDX-License-Identifier: Apache-2.0
"""The rows of a race, kept in a file as each is measured, so that a table can be the work of several commands."""

import functools
import json
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import runs
from parts import Figures

sys.path.append(str(runs.ROOT / "bench"))
import page  # type: ignore[import-not-found]
import provenance  # type: ignore[import-not-found]


class KeptRows:
    """Each row has a key that says what was measured, and the source that names its command and commit."""

    def __init__(self, path: Path, source: provenance.Source, entry: dict[str, str], again: bool) -> None:
        """`entry` describes this command. With `again`, the rows that it wants replace those that are kept."""
        self._path, self._source, self._entry, self._again = path, source, entry, again
        self._rows: dict[str, Any] = json.loads(path.read_text()) if path.exists() else {}
        self._used: list[dict[str, str]] = []

    def get(self, key: str, measure: Callable[[], Figures], is_wanted: bool, is_shared: bool = False) -> Figures:
        """Returns the row's figures, which are empty if it is neither kept nor wanted.

        Other rows rest on a shared one, so that is never replaced.
        """
        if is_wanted and (key not in self._rows or (self._again and not is_shared)):
            figures = measure()
            if self._source.rebuilt():
                raise runs.Failed("the programs changed while they were measured")
            self._rows[key] = {"source": self._entry, "figures": figures}
            self._path.parent.mkdir(parents=True, exist_ok=True)
            page.replace_file(self._path, json.dumps(self._rows, indent=1) + "\n")
        if key not in self._rows:
            return {}
        self._used.append(self._rows[key]["source"])
        return dict(self._rows[key]["figures"])

    def take_sources(self) -> list[dict[str, str]]:
        """Returns the sources of the rows that get() has returned since the last call."""
        used, self._used = self._used, []
        return functools.reduce(provenance.with_entry, used, [])
