# SPDX-License-Identifier: Apache-2.0
"""Builds with and without GG_WERROR share their objects, tried with the shipped options in a small project."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
PROJECT = f"""cmake_minimum_required(VERSION 4.4)
project(small CXX)
include({ROOT}/cmake/GgOptions.cmake)
add_library(small a.cc)
target_link_libraries(small PRIVATE gg_compile_settings)
target_precompile_headers(small PRIVATE <cstdio>)
set_source_files_properties(a.cc PROPERTIES COMPILE_OPTIONS -fpch-preprocess)
"""


@unittest.skipUnless(shutil.which("ccache"), "ccache is not installed")
class SharedObjects(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        (self.root / "CMakeLists.txt").write_text(PROJECT)

    def call(self, *command, status=0):
        environment = os.environ | {"CCACHE_DIR": str(self.root / "cache")}
        done = subprocess.run(command, cwd=self.root, env=environment, capture_output=True, text=True, timeout=120)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout

    def build(self, werror, status=0):
        self.call("cmake", "-G", "Ninja", "-B", "build", f"-DGG_WERROR={werror}")
        return self.call("cmake", "--build", "build", status=status)

    def test_a_source_and_its_precompiled_header_are_compiled_once(self):
        (self.root / "a.cc").write_text("void Nothing() {}\n")
        self.build("OFF")
        self.assertIn("a.cc.o", self.build("ON"))
        self.assertIn("\ncache_miss\t2\n", self.call("ccache", "--print-stats"))

    def test_a_cached_warning_is_an_error_until_it_is_fixed(self):
        (self.root / "a.cc").write_text("void Nothing() { int unused; }\n")
        self.build("OFF")
        for _ in range(2):
            self.assertIn("unused variable", self.build("ON", status=1))
