# SPDX-License-Identifier: Apache-2.0
"""The command, commit, date and hardware of a benchmark run. A result file lists these once per command, as "sources"."""
import datetime
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import textwrap

BINARIES = ("ggctl", "gg-coordinator", "gg-worker")
WIDTH = 120  # of generated text
# Nothing of a run comes from these. Results are written into docs while measuring, which must not make another version.
NOT_THE_PROGRAM = (":(exclude)docs", ":(exclude)tests", ":(exclude)bench", ":(exclude)scripts", ":(exclude)*.md")


def git(root, *words):
    """Output, or None where there is no checkout."""
    try:
        done = subprocess.run(["git", "-C", str(root), *words, "--", ".", *NOT_THE_PROGRAM], text=True, capture_output=True)
    except FileNotFoundError:
        return None
    return done.stdout.strip() if done.returncode == 0 else None


def version(ggctl, root):
    """Release of ggctl and the last commit that changed the program, -dirty with changes that no commit has: "0.1.0-1a2b3c4d5e".
    Of the tree at root, from which scripts/bench has just built the binaries."""
    done = subprocess.run([str(ggctl), "version", "--client", "-o", "json"], text=True, check=True, stdout=subprocess.PIPE)
    release = json.loads(done.stdout)["client"]["version"]
    commit = git(root, "log", "-1", "--abbrev=10", "--format=%h")
    if not commit:
        return release
    return f"{release}-{commit}" + ("-dirty" if git(root, "status", "--porcelain", "--untracked-files=no") else "")


def is_current(version, root, since=None):
    """A test for versions that count as current: the given one and, with `since`, that commit and all later ones."""
    if since is None:
        return lambda measured: measured == version

    def at_least(measured):
        match = re.search(r"-([0-9a-f]{7,40})$", measured or "")  # not -dirty: nobody can tell what that was
        return match is not None and subprocess.run(["git", "-C", str(root), "merge-base", "--is-ancestor", since, match[1]],
                                                    capture_output=True).returncode == 0
    return lambda measured: measured == version or at_least(measured)


def commit_of(root, name):
    """Full hash of a commit, by any name that git has for it. ValueError: there is none."""
    done = subprocess.run(["git", "-C", str(root), "rev-parse", "--verify", "--quiet", f"{name}^{{commit}}"], text=True, capture_output=True)
    if done.returncode != 0:
        raise ValueError(f"--stale {name}: there is no such commit in {root}")
    return done.stdout.strip()


def machine():
    """"AMD EPYC, 2 cores"."""
    model = "unknown"
    cpuinfo = pathlib.Path("/proc/cpuinfo")
    if cpuinfo.exists():
        fields = (line.partition(":") for line in cpuinfo.read_text().splitlines())
        model = next((value.strip() for key, _, value in fields if key.strip() == "model name"), model)
    return f"{model}, {len(os.sched_getaffinity(0))} cores"


class Source:
    """The programs that this run measures. `folder` must also contain ggctl."""

    def __init__(self, folder, root, binaries=BINARIES):
        self.version = version(folder / "ggctl", root)
        self._machine = machine()
        self._files = [folder / name for name in binaries]
        self._built = self._stamps()

    def _stamps(self):
        return [(file.stat().st_mtime_ns, file.stat().st_size) for file in self._files]

    def rebuilt(self):
        """Whether the binaries have changed since the start, which makes the version wrong."""
        try:
            return self._stamps() != self._built
        except FileNotFoundError:  # in the middle of a build
            return True

    def entry(self, command):
        """An element of "sources"."""
        return {"command": command, "version": self.version, "machine": self._machine,
                "date": datetime.datetime.now(datetime.timezone.utc).date().isoformat()}


def command_line(benchmark, words=None):
    """This process's command as a reader would type it, without the local paths of programs."""
    shown = []
    rest = iter(sys.argv[1:] if words is None else words)
    for word in rest:
        option, equals, value = word.partition("=")
        if option not in ("--bin", "--peer-python"):
            shown.append(word)
            continue
        value = value if equals else next(rest, "")
        if option == "--peer-python":
            shown += [option, "none" if value == "none" else "PY"]
    return shlex.join(["scripts/bench", benchmark, *shown])


def with_entry(sources, entry):
    """`sources` with `entry` last. It replaces an earlier run of the same command and version."""
    return [old for old in sources if any(old[key] != entry[key] for key in ("command", "version"))] + [entry]


def paragraph(text):
    return textwrap.fill(text, WIDTH, break_long_words=False, break_on_hyphens=False)


def in_words(sources):
    """Markdown: each commit and machine, followed by the commands that ran there."""
    groups = {}
    for entry in sources:
        groups.setdefault((entry["version"], entry["machine"]), []).append(entry)
    blocks = []
    for (measured, hardware), entries in groups.items():
        release, _, commit = measured.partition("-")
        what = f"commit `{commit}`" if commit else f"version {release}"
        blocks.append(paragraph(f"Measured at {what} on {hardware} ({entries[-1]['date']}):"))
        blocks.append("\n".join(_code(entry["command"]) for entry in entries))
        blocks += [paragraph(entry["note"]) for entry in entries if "note" in entry]
    return "\n\n".join(blocks)


def _code(command):
    return " \\\n".join(textwrap.wrap(command, WIDTH - 2, initial_indent=" " * 4, subsequent_indent=" " * 6,
                                     break_long_words=False, break_on_hyphens=False))
