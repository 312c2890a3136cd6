# SPDX-License-Identifier: Apache-2.0
"""Tests tests/cluster/discover.py, which decides which cluster tests ctest runs."""

import pathlib
import subprocess
import sys
import tempfile
import unittest

DISCOVER = pathlib.Path(__file__).resolve().parents[2] / "cluster/discover.py"
MODULE = """
class Base(ClusterTest):
    def helper(self): ...

@CTest(label="kill", timeout=9, alone=True)
class Marked(Base):
    def test_it(self): ...

class Heir(Marked): ...

@CTest(label="")
class RunElsewhere(Marked): ...
"""


class Discovery(unittest.TestCase):
    def test_each_class_with_tests_gets_its_own_settings_or_the_defaults(self):
        module = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "test_new.py")
        module.write_text(MODULE)
        entries = subprocess.check_output([sys.executable, "-B", DISCOVER, module], text=True).splitlines()
        self.assertEqual(entries, ["test_new Marked kill 9 True", "test_new Heir cluster 300 False"])
