# SPDX-License-Identifier: Apache-2.0
"""Tables inside a page of documentation, each between two comments that name it and the benchmark that writes it."""
import contextlib
import fcntl
import os
import re


def put_table(text, benchmark, name, table):
    """The text with the table between its comments. A table that is new to its benchmark's page goes to the end, unless it is empty.

    ValueError: the page has no table of this benchmark, or only one of the two comments."""
    begin, end = f"<!-- {name}: written by scripts/bench {benchmark} -->\n", f"<!-- end of {name} -->\n"
    if begin not in text and end not in text and f": written by scripts/bench {benchmark} -->" in text:
        return f"{text}\n## {name.capitalize()}\n\n{begin}{table}\n{end}" if table else text
    if hardware := re.search(r"^Hardware: (.+? cores)\.", text, re.MULTILINE):  # a page names it once
        table = re.sub(rf" on {re.escape(hardware[1])} \([\d-]+\):", ":", table)
    head, found_begin, rest = text.partition(begin)
    _, found_end, tail = rest.partition(end)
    if not found_begin or not found_end:
        raise ValueError(f"no place for the table '{name}': the page needs the lines\n{begin}{end}")
    return f"{head}{begin}{table}\n{end}{tail}" if table else f"{head}{begin}{end}{tail}"


def with_tables(path, benchmark, tables):
    """The page's text with tables, {name: Markdown}, in their places. ValueError: there is no page, or no place in it."""
    try:
        text = path.read_text()
        for name, table in tables.items():
            text = put_table(text, benchmark, name, table)
    except (FileNotFoundError, ValueError) as error:
        raise ValueError(f"{path}: {error}") from error
    return text


def update(path, benchmark, tables):
    """with_tables, in the file, also while other commands put tables into the same page."""
    with locked(path):
        replace_file(path, with_tables(path, benchmark, tables))


@contextlib.contextmanager
def locked(path):
    """The folder is what is locked: the file itself is replaced."""
    folder = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(folder, fcntl.LOCK_EX)
        yield
    finally:
        os.close(folder)


def replace_file(path, text):
    """Whole or not at all."""
    draft = path.with_suffix(path.suffix + ".part")
    draft.write_text(text)
    os.replace(draft, path)
