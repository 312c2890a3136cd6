# SPDX-License-Identifier: Apache-2.0
"""The rows of one table in their JSON file, and which of them is measured next."""
import contextlib
import json

import page
import plans
import provenance


class Rows:
    """The results of a plan, all from one version of the program. Without a path they stay in memory."""

    def __init__(self, name, plan, extra, path=None, linear=False):
        """extra: what is set for all runs of the table. linear: a plan of methods whose job scales its rate linearly, so that what
        fails is measured with the root rule too."""
        self.name = name
        self.extra = list(extra)
        self.path = path
        self.rows = []
        self.sources = []
        self._read()
        self._plan = plan
        self._linear = linear

    def _read(self):
        if self.path and self.path.exists():
            record = json.loads(self.path.read_text())
            self.rows, self.sources = record["results"], record.get("sources", [])

    def version(self):
        """The version that produced the rows, or None."""
        return self.sources[-1]["version"] if self.sources else None

    def forget(self):
        """Makes every run due again. The file keeps its rows until another version has a result to put there."""
        self.rows, self.sources = [], []

    def row_of(self, settings):
        return next((row for row in self.rows if row["set"] == self.extra and row["settings"] == settings), None)

    def plan(self):
        """All that belongs into the table as far as it is known by now: which rows fail is known after them."""
        return self._plan + (plans.root_rates(self._plan, self.row_of) if self._linear else [])

    def shown(self):
        """The rows of the plan; the file may hold others, which were needed once."""
        return [row for row in map(self.row_of, self.plan()) if row is not None]

    def put(self, row, source):
        """Adds the row, or replaces the one with the same settings. Keeps rows that a concurrent command has added,
        and drops those of another version. source: an entry from provenance.Source."""
        with page.locked(self.path) if self.path else contextlib.nullcontext():
            self._read()
            if self.version() != source["version"]:
                self.forget()
            self.sources = provenance.with_entry(self.sources, source)
            old = self.row_of(row["settings"])
            if old is None:
                self.rows.append(row)
            else:
                self.rows[self.rows.index(old)] = row
            if self.path:
                page.replace_file(self.path, json.dumps({"sources": self.sources, "results": self.rows}, indent=1) + "\n")


def diverged(row):
    """A failure that says something about the method; any other says something about the machine or the program."""
    return row["exit_code"] != 0 and "diverged" in str(row.get("reason"))


def is_due(row):
    return row is None or row["exit_code"] != 0 and not diverged(row)


def due(tables, chosen=lambda settings: True):
    """[(table, settings)] in the order of measuring. Linear rules of all seeds go first, for they tell what else is needed; then
    the first seed of all tables, methods and numbers of workers, because a table of one seed tells more than three seeds of some
    of its lines. Depends on the rows only, so that an interrupted measurement goes on where it was."""
    found = [(table, settings) for table in tables for settings in table.plan()
             if chosen(settings) and is_due(table.row_of(settings))]
    return sorted(found, key=lambda item: (plans.is_at_root_rate(item[1]), item[1]["train.seed"]))
