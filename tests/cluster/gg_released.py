# SPDX-License-Identifier: Apache-2.0
"""Sets up a cluster that a release has left behind. state_directories/README.md describes the fixtures."""

import base64
import contextlib
import gzip
import hashlib
import json
import socket
import sqlite3
from pathlib import Path

from gg_team import Team
from harness.bucket import NAME

FIXTURES = Path(__file__).resolve().parent / "state_directories"
TEST_ONLY = ".test-only"  # The suffix of each file that holds a key.
TOKEN_ADDRESS = 1  # The positions of fields in a join token.
TOKEN_CERTIFICATE = 3
BUCKET_PREFIX = "released"
BUCKET_FLAG = ("--files-bucket", f"s3://{NAME}/{BUCKET_PREFIX}")


def releases(without=()):
    found = sorted(path for path in FIXTURES.iterdir() if path.is_dir() and path.name not in without)
    assert found, f"{FIXTURES} has no release"
    return found


def edit_token(token, position, edit):
    """Returns the join token with the bytes of one field passed through `edit`."""
    words = token.strip().split(".")[:-1]
    value = edit(base64.urlsafe_b64decode(words[position] + "=="))
    words[position] = base64.urlsafe_b64encode(value).decode().rstrip("=")
    checksum = hashlib.sha256(".".join(words[1:]).encode()).hexdigest()[:8]
    return ".".join([*words, checksum])


class TeamAtHome(Team):
    """Starts each daemon in its home directory, so that /proc/self/cwd is a machine's own disk."""

    def spawn(self, name, *command, **options):
        return super().spawn(name, *command, **{"cwd": self.home(name)["HOME"], **options})


class ReleasedTeam(TeamAtHome):
    """Runs today's programs on a copy of a release's state directory and home directories."""

    def __init__(self, release, directory):
        directory.mkdir()
        super().__init__(directory)
        self.version = release.name
        self.recorded = json.loads((release / "recorded.json").read_text())
        for source in filter(Path.is_file, release.rglob("*")):
            name = str(source.relative_to(release)).removesuffix(TEST_ONLY)
            copy = directory / name.replace("HOSTNAME", socket.gethostname()).replace("HOLDER", holder_name())
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes(source.read_bytes())
            copy.chmod(0o600)
        with contextlib.closing(sqlite3.connect(self.state / "store.db")) as store:
            store.executescript((directory / "store.sql").read_text())

    def place_snapshot(self, name="snapshot"):
        """Puts a recorded snapshot in the place of the store, as an operator does to restore it."""
        (self.state / "store.db").write_bytes(gzip.decompress((self.directory / f"{name}.gz").read_bytes()))

    def open(self, *flags, kept_days=36500):
        """Starts the coordinator, and points the users' settings at its port. Nobody logs in."""
        self.serve("--keep-finished-days", kept_days, *flags)  # The jobs are as old as their release.
        for config in filter(Path.is_file, self.directory.glob("*/.config/**/*")):
            text = config.read_text().replace(self.recorded["address"], self.grpc)
            config.write_text(text.replace(self.recorded["directory"], str(self.directory)))
        self.token = self.old_token("worker")

    def old_token(self, name):
        token = (self.directory / "tokens" / name).read_text()
        return edit_token(token, TOKEN_ADDRESS, lambda _: self.grpc.encode())

    def pull(self, job):
        """Returns the directory into which the user ada has pulled a job's model."""
        self.ggctl("model", "pull", job, "--out", f"pulled-{job}/", user="ada")
        return self.directory / f"pulled-{job}"


def holder_name():
    """Returns this host's name as 0.3.0 spells it in the name of a worker's certificate."""
    return "".join(letter if letter.isalnum() else "-" for letter in socket.gethostname()[:50])
