# SPDX-License-Identifier: Apache-2.0
"""scripts/test --stale, in a repository that has only the scripts."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]


class LongParts(unittest.TestCase):
    def shell(self, command):
        return subprocess.check_output(command, shell=True, cwd=self.directory, text=True)

    def stale(self):
        return {line.split(":")[0] for line in self.shell("scripts/test --stale").splitlines()}

    def test_a_part_is_stale_until_it_has_passed_with_its_present_sources(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "scripts", self.directory / "scripts")
        self.shell("mkdir .ci python core && touch .ci/long-passed python/code && git init -q && git add .")
        self.shell("git -c user.name=test -c user.email=test@example.com commit -qm first")
        parts = set(self.shell("scripts/test --list long").split())
        self.assertEqual(self.stale(), parts)
        self.shell("for part in pillow packages; do scripts/long-parts record $part $(git rev-parse HEAD); done")
        self.shell("touch core/README.md")
        self.assertEqual(parts - self.stale(), {"pillow", "packages"})
        self.shell("echo changed >python/code")
        self.assertIn("not recorded", self.shell("scripts/long-parts record packages HEAD"))
        self.assertEqual(parts - self.stale(), {"pillow"})
