# SPDX-License-Identifier: Apache-2.0
"""Which files the checks read, tried with the shipped scripts in a small repository of its own."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
UNTYPED = "def twice(x):\n    return 2 * x\n"
MISNAMED = "class lower_case {};\n"
PROJECT = """cmake_minimum_required(VERSION 3.25)
project(small CXX)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
file(GLOB_RECURSE sources core/*.cc tests/*.cc)
add_library(small ${sources})
target_include_directories(small PRIVATE .)
"""


class Lint(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.environment = os.environ | {"GG_LINT_TOOLS": str(ROOT / "build/lint-test-tools"), "GG_LINT_ALL": "",
                                         "XDG_CACHE_HOME": str(self.root / "build/cache")}
        shutil.copytree(ROOT / "scripts", self.root / "scripts")
        for name in ("pyproject.toml", ".clang-tidy", ".gitignore"):
            shutil.copy(ROOT / name, self.root)
        self.write({"old.py": "import os\n" + UNTYPED, "CMakeLists.txt": PROJECT, "core/a.h": "int One();\n",
                    "core/a.cc": '#include "core/a.h"\n', "tests/old_test.cc": MISNAMED})
        self.call("git", "init")
        self.call("git", "add", ".")
        self.call("git", "-c", "user.name=test", "-c", "user.email=test@example.invalid", "commit", "-m", "release")
        release = self.call("git", "rev-parse", "HEAD")
        self.environment["GG_LINT_RELEASE"] = release.strip()
        self.write({"scripts/lint-base": release})

    def write(self, files):
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)

    def call(self, *command, status=0):
        done = subprocess.run(command, cwd=self.root, env=self.environment, capture_output=True, text=True, timeout=240)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def tidy(self, status):
        self.call("cmake", "-G", "Ninja", "-B", "build/release")
        self.call("cmake", "--build", "build/release")
        return self.call("scripts/check-tidy", status=status)

    def test_old_python_is_exempt_even_when_moved_or_changed(self):
        self.call("git", "mv", "old.py", "moved.py")
        self.write({"moved.py": "import os\n" + UNTYPED + "\n"})
        self.assertIn("0 new files", self.call("scripts/check-python"))

    def test_new_tests_get_ruff_and_new_source_mypy_too(self):
        self.write({"tests/new_test.py": UNTYPED})
        self.call("scripts/check-python")
        self.write({"tests/new_test.py": "import os\n", "tool": "#!/usr/bin/env python3\n" + UNTYPED})
        said = self.call("scripts/check-python", status=1)
        self.assertIn("F401", said)
        self.assertRegex(said, r"tool:2: .*no-untyped-def")

    def test_tidy_reads_new_tests_and_not_old_ones(self):
        self.write({"tests/old_test.cc": MISNAMED + "\n"})
        self.assertIn("0 batches", self.tidy(status=0))
        self.write({"tests/new_test.cc": MISNAMED.replace("lower", "new")})
        said = self.tidy(status=1)
        self.assertIn("new_case", said)
        self.assertNotIn("lower_case", said)

    def test_tidy_reads_a_source_whose_header_changed(self):
        self.write({"core/a.h": MISNAMED})
        self.assertIn("lower_case", self.tidy(status=1))

    def test_tidy_reads_the_new_header_of_a_program_that_is_not_built(self):
        self.write({"CMakeLists.txt": PROJECT + "add_executable(unbuilt EXCLUDE_FROM_ALL bench/main.cc)\n",
                    "bench/main.cc": '#include "new.h"\n', "bench/new.h": MISNAMED})
        self.assertIn("lower_case", self.tidy(status=1))

    def test_a_header_that_needs_another_is_found(self):
        (self.root / "build/release/gen").mkdir(parents=True)
        self.write({"core/b.h": "std::string Name();\n"})
        self.assertIn("core/b.h: does not compile alone", self.call("scripts/check-headers", status=123))

    def rules(self, sources, status):
        self.call("git", "rm", "-rfq", "--ignore-unmatch", "old.py", "core/a.h", "core/a.cc", "tests/old_test.cc")
        sources = {"core/spec/exchange/algorithms.cc": '{.name = "sgp"}', **sources}
        self.write({name: "// SPDX-License-Identifier: Apache-2.0\n" + text for name, text in sources.items()})
        return self.call("scripts/check-rules", status=status)

    def test_an_algorithm_is_named_only_by_its_row_and_factory(self):
        self.rules({"worker/exchange/algorithms/registry.cc": '    {"sgp", MakeSgp},'}, 0)
        self.assertIn("row or plan", self.rules({"worker/a.cc": '    {"sgp", 5},'}, 1))
        self.assertIn("row or plan", self.rules({"worker/a.cc": 'bool a = name == "sgp";'}, 1))

    def test_a_class_in_two_sources_is_found(self):
        for method in ("Box::~Box() {}", "const std::vector<int>& Box::items() const {}", "Box::Lid\nBox::Open() {}",
                       "bool Box::operator()(int) {}", "template <class T>\nvoid Box<T>::Put(T) {}"):
            with self.subTest(method):
                said = self.rules({"core/box.cc": "Box::Box() {}\n", "core/more.cu": method + "\n"}, status=1)
                self.assertIn("core/box.cc, core/more.cu: class Box spans", said)

    def test_namesakes_nested_classes_and_calls_are_not_one_class(self):
        local = "class Local {\n};\nvoid Local::Run() {}\n"
        self.rules({"core/box.cc": "namespace gg {\nBox::Box() {}\n" + local,
                    "core/other.cc": "namespace gg {\nnamespace rdma {\nBox::Box() {}\n",
                    "core/lid.cc": "namespace gg {\nvoid Box::Lid::Open() {\n  Box::Make();\n}\n"
                                   "const Box kBox = Box::Make();\n" + local}, status=0)

    def test_only_tests_may_have_more_than_42_files_in_a_directory(self):
        self.rules({f"core/{i}.h": "" for i in range(42)} | {f"tests/{i}.h": "" for i in range(43)}, status=0)
        self.assertIn("core: 43 files", self.rules({"core/42.h": ""}, status=1))

    def test_without_the_base_commit_everything_counts_as_changed(self):
        self.assertNotIn("core/a.cc", self.call("scripts/lint-files", "changed"))
        self.write({"scripts/lint-base": "0" * 40})
        self.assertIn("core/a.cc", self.call("scripts/lint-files", "changed"))
