# SPDX-License-Identifier: Apache-2.0
"""What the tests of this folder share: programs of the release build, free ports, and nothing left running."""
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
import uuid

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests" / "cluster"))

from gg_cluster import PATIENCE, SYNTHETIC, processes_with  # noqa: E402
from gg_daemons import wait_for  # noqa: E402,F401  for the tests

BIN = pathlib.Path(os.environ.get("GG_BIN_DIR", ROOT / "build/release/bin")).resolve()

JOB = SYNTHETIC.format(name="small", samples=4096, epochs=2)


def free_ports(count):
    """Ports that were free a moment ago, for programs that cannot be told to take any."""
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    try:
        return [s.getsockname()[1] for s in sockets]
    finally:
        for s in sockets:
            s.close()


class DeployTest(unittest.TestCase):
    """Each test has a folder with the job file `small.yaml`, an environment with the programs in PATH, and ends what it has started."""

    def needs(self, *programs):
        """Skips the test where one is not installed; scripts/packages has them as group `deploy`."""
        for program in programs:
            if shutil.which(program, path=os.environ["PATH"] + ":/usr/sbin") is None:
                self.skipTest(f"{program} is not installed: scripts/install-deps deploy")

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="gg-deploy-")))
        (self.folder / "small.yaml").write_text(JOB)
        self.token = uuid.uuid4().hex
        self.environment = dict(os.environ, TEST_TOKEN=self.token, PATH=f"{BIN}:{os.environ['PATH']}:/usr/sbin",
                                GOSSIPGRAD_CACHE_DIR=str(self.folder / "cache"))
        self.addCleanup(self.end_all)

    def end_all(self):
        for pid in processes_with(self.token):
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                pass

    def start(self, *command, **more):
        """A program in the background, whose output is in FOLDER/NAME.log."""
        log = self.enterContext(open(self.folder / (pathlib.Path(command[0]).name + ".log"), "ab"))
        process = subprocess.Popen([str(part) for part in command], stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.folder,
                                   env=self.environment | more.pop("env", {}), **more)
        self.addCleanup(process.wait)  # before that comes end_all
        self.addCleanup(process.kill)
        return process

    def run_to_end(self, *command, seconds=120, check=True):
        ended = subprocess.run([str(part) for part in command], stdin=subprocess.DEVNULL, capture_output=True, text=True, cwd=self.folder,
                               env=self.environment, timeout=seconds * PATIENCE)
        if check:
            self.assertEqual(ended.returncode, 0, f"{command}\n{ended.stdout}\n{ended.stderr}")
        return ended
