# SPDX-License-Identifier: Apache-2.0
"""Draws a gossiping script and its faults from a seed, and compares the job's files with a shared disk."""

import json
import random
import re
import shutil
import signal
import sys
import time
import zlib
from pathlib import Path

from gg_daemons import wait_for

KILLS = ("lose writer", "lose all", "reboot writer", "reboot all")
FAULTS = (*KILLS, "lose writer", "raise", "notice to writer", "notice to all", "pause", "restart", "restart twice")
TIMEOUT_SECONDS = 90


def draw_script_plan(seed):
    rng = random.Random(seed)
    interval = rng.choice((3, 8))
    faults = [
        {
            "kind": rng.choice(FAULTS),
            "after_steps": rng.randrange(1, 16),
            "delay": 0.3 * rng.random(),
            # A kill may cost what has not reached the coordinator, so the test first awaits these files there.
            "awaits": rng.choice(("nothing", "saves", "saves", "logs")),
            "replaces_machines": rng.random() < 0.5,
            "start_error": rng.random() < 0.25,
        }
        for _ in range(rng.choice((2, 3)))
    ]
    return {
        "workers": rng.choice((1, 2, 2, 3)),
        "steps": 1000,
        "step_seconds": 0.25,
        "interval": interval,
        "keeps": rng.choice((1, 2, 100)),
        "directory": rng.choice((".", "out")),
        "names_output": rng.random() < 0.2,
        "renames": rng.random() < 0.4,
        "write_seconds": rng.choice((0, 0, 0.1)),
        "best": rng.sample(range(interval, 80, interval), 4),
        "best_bytes": rng.choice((2000, 1_100_000)),
        "tracks_best": rng.random() < 0.5,
        "log": rng.choice(("train.log", "train.log", "history.txt")),
        "holds_log_open": rng.random() < 0.5,
        "has_status": rng.random() < 0.25,
        "faults": faults,
    }


def versions_in(directory):
    """Names each file's content as the script's journal does."""
    contents = {str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob("*") if path.is_file()}
    return {path: f"{len(content)}-{zlib.crc32(content):x}" for path, content in contents.items()}


class SharedDisk:
    """Replays the script's journal. A place in the journal, which is the number of a line, serves as a time."""

    def __init__(self, journal):
        self.journal = journal
        self.paths = {line["path"] for line in journal if "path" in line}

    def versions(self, path, since, until):
        """Returns all that the file has held between two places. None stands for no file."""
        versions = {None}
        for place, line in enumerate(self.journal[:until]):
            if "found" in line:
                versions.add(line["found"].get(path))
            elif line.get("path") == path and "now" in line and place < since:
                versions = {line["now"]}
            elif line.get("path") == path:
                versions.update(line.get("may_be", ()))
        return versions

    def stale_files(self, files, since, until):
        """Returns the files that the disk has not held like this. `since` gives each path's place."""
        found = dict.fromkeys(self.paths) | files
        return {path: found[path] for path in found if found[path] not in self.versions(path, since(path), until)}

    def final_files(self):
        files = {}
        for line in self.journal:
            if "found" in line:
                files = dict(line["found"])
            elif "now" in line:
                files[line["path"]] = line["now"]
        return {path: version for path, version in files.items() if version}

    def replaced_versions(self, path):
        """Returns the versions that a writer has inherited and replaced."""
        versions = set()
        inherited = None
        for line in self.journal:
            if "found" in line:
                inherited = line["found"].get(path)
            elif line.get("path") == path and "now" in line and inherited:
                versions.add(inherited)
                inherited = None
        return versions


class DrawnScriptJob:
    def __init__(self, team, plan):
        self.team = team
        self.plan = plan
        self.board = team.directory / "board"
        self.machines = []  # the names of those that run
        self.rented = 0
        self.pulls = 0
        self.log = str(Path(plan["directory"], plan["log"]))
        self.kept = []  # (place, whether with the log): from then on, no fault may undo what came before
        self.kept_at_start = 0  # how many of them the present job has inherited

    def journal(self):
        return [json.loads(line) for line in (self.board / "journal").read_text().split("\n")[:-1]]

    def add_machine(self):
        self.machines.append(f"box{self.rented}")
        self.rented += 1
        self.team.add_worker(self.machines[-1])

    def submit(self):
        self.board.mkdir()
        (self.board / "journal").touch()
        (self.board / "plan.json").write_text(json.dumps(self.plan))
        for name in "gossiper.py", "drawn_script.py":
            shutil.copy(Path(__file__).with_name("programs") / name, self.team.project)
        self.team.open()
        for _ in range(self.plan["workers"]):
            self.add_machine()
        command = [sys.executable, "-S", "drawn_script.py", self.board]
        output = {"model__output": "out"} if self.plan["names_output"] else {}
        self.team.submit("run", command, f"--workers={self.plan['workers']}", **output)

    def pull(self):
        """Returns the versions of the script's files, and the (path, version) of those of earlier writers."""
        self.pulls += 1
        directory = self.team.directory / f"pull-{self.pulls}"
        directory.mkdir()
        self.team.ggctl("model", "pull", "run", "--out", directory, code=None)
        files = {}
        earlier = set()
        for path, version in versions_in(directory).items():
            path = re.sub("^(out/)?run-files/", "", path)
            if aside := re.fullmatch(r"earlier-writer-\d+/(.*)", path):
                earlier.add((aside[1], version))
            elif not path.endswith(".safetensors"):
                files[path] = version
        shutil.rmtree(directory)
        return files, earlier

    def restart(self):
        """A job without a checkpoint of its own passes on the files that it began with."""
        restarted = self.team.ggctl("restart", "run")
        if "as before" in restarted:
            self.kept = self.kept[: self.kept_at_start]
        self.kept_at_start = len(self.kept)

    def has_ended(self):
        """Restarts a job that a passing error has failed, as its user would."""
        status = self.team.status("run")
        if status["state"] == "Failed" and re.search("a gateway time-out|a passing fault", status["reason"]):
            self.restart()
            return False
        assert status["state"] != "Failed", status["reason"]
        return status["state"] == "Succeeded"

    def await_condition(self, condition, what, every=0.1):
        asked = time.monotonic()
        deadline = asked + TIMEOUT_SECONDS
        while not condition():
            assert time.monotonic() < deadline, f"waited in vain for {what}"
            time.sleep(every)
            if time.monotonic() > asked + 3:
                asked = time.monotonic()
                self.has_ended()

    def await_steps(self, count):
        """Awaits so many further steps with all workers."""

        def steps():
            return (self.board / "journal").read_text().count(f'"size": {self.plan["workers"]}')

        wanted = steps() + count
        self.await_condition(lambda: steps() >= wanted, f"{count} steps")

    def has_checkpoint(self):
        logs = (self.team.log_of(name).read_text() for name in self.machines)
        return any(re.search("uploaded .*name=checkpoint", log) for log in logs)

    def await_upload(self, with_log):
        """Returns once a pull brings what has been saved up to now."""
        place = len(self.journal())

        def since(path):
            return place if with_log or path != self.log else 0

        def has_arrived():
            files, _ = self.pull()
            return not SharedDisk(self.journal()).stale_files(files, since, None)

        self.await_condition(has_arrived, "the upload of the log" if with_log else "the upload of a save", every=1.5)
        self.kept.append((place, with_log))

    def stop_machines(self, names, signal_number, keeps_disks):
        for name in names:
            self.team.process_of[name].send_signal(signal_number)
        for name in names:
            self.team.process_of[name].wait(TIMEOUT_SECONDS)
        for name in names:
            if keeps_disks:
                self.team.add_worker(name)
            else:
                self.machines.remove(name)
                shutil.rmtree(self.team.directory / name, ignore_errors=True)
                self.add_machine()

    def inject(self, kind, after_steps, delay, awaits, replaces_machines, start_error):
        self.await_steps(after_steps)
        if kind in KILLS and awaits != "nothing":
            self.await_upload(with_log=awaits == "logs")
        time.sleep(delay)
        if start_error:
            (self.board / "fail-before-join").touch()
        names = [self.journal()[-1]["machine"]] if kind.endswith("writer") else list(self.machines)
        if kind in KILLS:
            self.stop_machines(names, signal.SIGKILL, keeps_disks=kind.startswith("reboot"))
        elif kind.startswith("notice"):
            self.kept.append((len(self.journal()), True))
            self.stop_machines(names, signal.SIGTERM, keeps_disks=not replaces_machines)
        elif kind == "raise":
            (self.board / "fail-in-step").touch()
            wait_for(lambda: not (self.board / "fail-in-step").exists(), "the error", TIMEOUT_SECONDS)
        else:
            self.team.ggctl(*(("pause", "run", "--wait") if kind == "pause" else ("cancel", "run")))
            self.kept.append((len(self.journal()), True))
            if replaces_machines:
                self.pull()  # It waits for the workers' last uploads.
                self.stop_machines(names, signal.SIGKILL, keeps_disks=False)
            if kind == "pause":
                self.team.ggctl("resume", "run")
            else:
                self.restart()
            if kind == "restart twice":
                self.team.ggctl("cancel", "run", code=None)  # It may have failed already.
                self.restart()

    def mistakes(self):
        """Runs the job, and yields what a shared disk would not have allowed."""
        self.submit()
        # Without a checkpoint, the loss of all workers fails the job.
        self.await_condition(self.has_checkpoint, "the first checkpoint")
        for fault in self.plan["faults"]:
            self.inject(**fault)
        self.await_steps(self.plan["interval"])
        (self.board / "hurry").touch()
        wait_for(self.has_ended, "the job's end", TIMEOUT_SECONDS, 0.5)
        yield from (f"a warning: {warning}" for warning in self.team.events("run", "UploadFailed"))
        disk = SharedDisk(self.journal())
        for place, line in enumerate(disk.journal):
            if "found" in line and (stale := disk.stale_files(line["found"], self.kept_before(place), place)):
                yield f"{line['machine']} has found {stale} in line {place}"
        files, earlier = self.pull()
        if differing := files.items() ^ disk.final_files().items():
            yield f"the pull differs from the last writer's disk in {sorted(differing)}"
        for path, version in earlier:
            if path == self.log or version not in disk.versions(path, 0, None):
                yield f"an earlier writer's {path} has no reason to be there"
        best = str(Path(self.plan["directory"], "best.pt"))
        pulled = {version for path, version in (*earlier, *files.items()) if path == best}
        if lost := disk.replaced_versions(best) - pulled:
            yield f"a successor has replaced {best}, and {lost} did not stay"

    def kept_before(self, end):
        """Returns the function that gives the place up to which a file's changes must have survived."""
        kept = [(place, with_log) for place, with_log in self.kept if place <= end]
        return lambda path: max((place for place, with_log in kept if with_log or path != self.log), default=0)
