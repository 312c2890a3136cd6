# SPDX-License-Identifier: Apache-2.0
"""Runs the shell steps of the training image's Dockerfile among stand-ins for all programs. tests/node builds it."""

import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
STEPS = (ROOT / "deploy/images/pytorch.Dockerfile").read_text().replace("\\\n", "").splitlines()


class TrainingImage(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def run_step(self, word, programs):
        (step,) = (line.removeprefix("RUN ") for line in STEPS if line.startswith("RUN ") and word in line)
        for name, script in (programs | {"rm": ":"}).items():
            (self.directory / name).write_text(f"#!/bin/sh\n{script}\n")
            (self.directory / name).chmod(0o755)
        environment = {"PATH": str(self.directory)}
        return subprocess.run(["/bin/sh", "-c", step], env=environment, capture_output=True, text=True)

    def installed(self):
        programs = {"apt-get": 'echo "$@"', "python": f"echo {self.directory}"}
        return set(self.run_step("apt-get", programs).stdout.split())

    def test_it_gets_a_compiler_and_the_libraries_for_rdma(self):
        self.assertLessEqual({"gcc", "libc6-dev", "python3-dev", "libibverbs1", "ibverbs-providers"}, self.installed())

    def test_a_python_with_its_own_headers_gets_no_second_python(self):
        (self.directory / "Python.h").touch()
        self.assertNotIn("python3-dev", self.installed())

    def test_a_base_without_apt_or_triton_builds(self):
        for word in ("apt-get", "triton"):
            self.assertEqual(self.run_step(word, {"python": "exit 1"}).returncode, 0)

    def test_the_build_fails_if_the_kernels_do_not_compile(self):
        self.assertEqual(self.run_step("triton", {"python": '[ "$1" = -c ] || exit 3'}).returncode, 3)
