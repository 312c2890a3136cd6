# SPDX-License-Identifier: Apache-2.0
"""Which files the checks read, tried with the shipped scripts in a small repository of its own."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
UNTYPED = "def twice(x):\n    return 2 * x\n"
MISNAMED = "class lower_case {};\n"
PROJECT = """cmake_minimum_required(VERSION 4.4)
project(small CXX)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
file(GLOB_RECURSE sources core/*.cc tests/*.cc)
add_library(small ${sources})
target_include_directories(small PRIVATE .)
"""


class Lint(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.environment = os.environ | {"GG_LINT_TOOLS": str(ROOT / "build/lint-tools"), "GG_LINT_ALL": "",
                                         "XDG_CACHE_HOME": str(self.root / "build/cache")}
        shutil.copytree(ROOT / "scripts", self.root / "scripts")
        for name in ("pyproject.toml", ".clang-tidy", ".gitignore", "cmake/GgLayers.cmake"):
            self.write({name: (ROOT / name).read_text()})
        self.write({"old.py": "import os\n" + UNTYPED, "CMakeLists.txt": PROJECT, "core/a.h": "int One();\n",
                    "core/a.cc": '#include "core/a.h"\n', "tests/old_test.cc": MISNAMED})
        self.call("git", "init", "--initial-branch=main")
        self.environment["GG_LINT_RELEASE"] = self.environment["GG_LINT_BASE"] = self.commit({}, hour=0)

    def commit(self, files, hour):
        self.write(files)
        self.environment["GIT_COMMITTER_DATE"] = f"2020-01-01T{hour:02}:00:00Z"
        self.call("git", "add", ".")
        self.call("git", "-c", "user.name=test", "-c", "user.email=test@example.invalid", "commit", "-m", "work")
        return self.call("git", "rev-parse", "HEAD").strip()

    def changed(self, base=""):
        self.environment["GG_LINT_BASE"] = base
        return self.call("scripts/lint-files", "changed").split()

    def write(self, files):
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)

    def call(self, *command, status=0):
        done = subprocess.run(command, cwd=self.root, env=self.environment, capture_output=True, text=True, timeout=240)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def configure(self):
        self.call("cmake", "-G", "Ninja", "-B", "build/release", "-DCMAKE_UNITY_BUILD=ON")

    def tidy(self, status):
        self.configure()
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

    def test_the_python_package_keeps_its_order(self):
        shutil.copytree(ROOT / "python", self.root / "python")
        self.write({"python/gossipgrad/_base/upward.py": "from .._session import session\n",
                    "python/gossipgrad/_nameless/a.py": ""})
        self.environment["GG_LINT_RELEASE"] = self.commit({}, hour=1)  # so that mypy and torch stay out
        said = self.call("scripts/check-python", status=1)
        self.assertIn("gossipgrad._base is not allowed to import gossipgrad._session", said)
        self.assertIn("_nameless needs an __init__.py", said)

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

    def test_tidy_reads_only_the_changed_sources_of_a_batch_and_only_once(self):
        self.write({"core/b.cc": "int Two();\n"})
        self.assertIn("1 sources in 1 batches", self.tidy(status=0))
        self.assertIn("0 sources", self.tidy(status=0))

    def test_a_local_name_may_not_leak_into_another_source_of_its_batch(self):
        def source(namespace, code):
            return f"namespace {namespace} {{\nnamespace {{\n{code}\n}}  // namespace\n}}\n"

        self.write({"core/b.cc": source("gg", "int One(int) {}\nint Half(int) {}\nconstexpr int kA = 1, kB = 2;"),
                    "core/c.cc": "", "core/c.h": "inline constexpr int kB = 3;\n"})
        self.configure()
        for namespace, code, clash in (("gg", "int Half(double) {}", "Half"), ("gg::inner", "int Half(double) {}", ""),
                                       ("gg", 'int x = box.Half(1);  // Half(2)', ""),
                                       ("gg", '#include "core/c.h"\nint x = kB;', "kB"),
                                       ("gg", '#include "core/a.h"\nint x = One();', "One")):
            with self.subTest(code):
                self.write({"core/c.cc": source(namespace, code)})
                expected = clash and f"core/c.cc: {clash} is also a local name of core/b.cc: rename one\n"
                self.assertEqual(self.call("scripts/check-batches", status=int(bool(clash))), expected)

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

    def test_without_the_base_commit_everything_counts_as_changed(self):
        self.assertNotIn("core/a.cc", self.call("scripts/lint-files", "changed"))
        self.assertIn("core/a.cc", self.changed(base="0" * 40))

    def test_a_change_stays_due_until_the_next_release(self):
        release = self.commit({"released": ""}, hour=1)
        script = (self.root / "scripts/lint-files").read_text()
        script = re.sub("(?m)^last_release=.*", f"last_release={release}", script)
        self.commit({"scripts/lint-files": script, "early": ""}, hour=2)
        self.call("git", "update-ref", "refs/remotes/origin/main", self.commit({"late": ""}, hour=20))
        self.write({"uncommitted": ""})
        self.assertCountEqual(self.changed(), ["scripts/lint-files", "early", "late", "uncommitted"])

    def test_no_workflow_lints_less_than_that(self):
        for workflow in (ROOT / ".github/workflows").iterdir():
            self.assertNotIn("GG_LINT_BASE", workflow.read_text())

    def test_tidy_reports_on_old_files_of_every_product_directory(self):
        sources = subprocess.check_output(["git", "ls-files", "*.cc"], cwd=ROOT, text=True).split()
        directories = {source.split("/")[0] for source in sources} - {"bench", "cmake", "tests"}
        files = {f"{name}/b.{kind}": f"class {name}_{kind} {{}};\n"
                 for name in directories for kind in ("cc", "h", "inc")}
        for name in directories:
            files[f"{name}/b.cc"] += f'#include "{name}/b.h"\n#include "{name}/b.inc"\n'
        self.write({"CMakeLists.txt": PROJECT + "file(GLOB more */b.cc)\ntarget_sources(small PRIVATE ${more})\n"})
        self.environment["GG_LINT_RELEASE"] = self.commit(files, hour=1)
        said = self.tidy(status=1)
        self.assertEqual([name for name in files if f"/{name}:1:" not in said], [])

    def test_tidy_reads_cuda_sources_through_the_stand_in_or_says_that_it_cannot(self):
        self.write({"kernels/a.cu": MISNAMED})
        self.assertRegex(self.tidy(status=0), "skipped: .* kernels/a.cu")
        stand_in = "add_library(host all.cu)\nset_source_files_properties(all.cu PROPERTIES LANGUAGE CXX)\n"
        self.write({"all.cu": '#include "kernels/a.cu"\n', "CMakeLists.txt": PROJECT + stand_in})
        self.assertIn("lower_case", self.tidy(status=1))

    def test_a_change_of_check_tidy_makes_unchanged_sources_due(self):
        self.write({"scripts/check-tidy": (ROOT / "scripts/check-tidy").read_text() + "\n"})
        self.assertIn("1 sources", self.tidy(status=0))

    def test_shell_scripts_are_checked_wherever_they_are(self):
        first_lines = {"python/tool": "#!/bin/sh", "tests/init": "#!/bin/busybox sh", "deploy/lib.sh": "# Sourced."}
        self.write({name: f"{line}\nrm $1\n" for name, line in first_lines.items()})
        said = self.call("scripts/check-shell", status=1)
        for name in first_lines:
            self.assertIn(f"In {name} line 2", said)

    def test_files_share_a_run_of_mypy_unless_their_modules_clash(self):
        files = {name: f"# {name}\n{UNTYPED}" for name in ("a/main.py", "a/side.py", "b/main.py", "c/tool.py")}
        files["d/user.py"] = "import side\n" + UNTYPED
        self.write(files)
        groups = self.call("scripts/mypy-groups", *files).splitlines()
        self.assertEqual(groups, ["a/main.py a/side.py c/tool.py", "b/main.py d/user.py"])
        said = self.call("scripts/check-python", status=1)
        for name in files:
            self.assertRegex(said, rf"{name}:\d: .*no-untyped-def")
