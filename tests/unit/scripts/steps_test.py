# SPDX-License-Identifier: Apache-2.0
"""scripts/steps.sh, which decides whether a test run has passed."""

import os
import pathlib
import re
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]


class Steps(unittest.TestCase):
    def run_steps(self, steps, **variables):
        environment = os.environ | {"GITHUB_STEP_SUMMARY": "", "GG_SKIPS_FAIL": ""} | variables
        with tempfile.TemporaryDirectory() as logs:
            script = f"set -uo pipefail; . scripts/lib.sh; . scripts/steps.sh; {steps}; finish"
            done = subprocess.run(["bash", "-c", script], cwd=ROOT, env=environment | {"GG_STEP_LOGS": logs},
                                  capture_output=True, text=True, timeout=60)
        return done.returncode, done.stdout

    def test_a_step_that_runs_out_of_time_fails(self):
        for kind in ("step", "background_step"):
            with self.subTest(kind):
                status, output = self.run_steps(f"{kind} slow 0.005 sleep 600; step next 1 true")
                self.assertEqual(status, 1)
                self.assertIn("FAILED slow: killed, or not finished after 0.005 minutes", output)
                self.assertTrue(output.endswith("steps: 1 passed, 1 failed, 0 skipped\n"), output)

    def test_time_in_the_background_does_not_count(self):
        status, output = self.run_steps("background_step starved 0.03 sleep 2.5; step first 1 sleep 3")
        self.assertEqual(status, 0, output)

    def test_the_children_of_such_a_step_end_with_it(self):
        _, output = self.run_steps("step slow 0.02 sh -c 'sleep 600 & echo child $!; wait'")
        child = next(line.split()[1] for line in output.splitlines() if line.startswith("child "))
        state = subprocess.run(["ps", "-o", "state=", "-p", child], capture_output=True, text=True).stdout.strip()
        self.assertIn(state, ("", "Z"))

    def test_a_failure_in_the_background_fails_the_run(self):
        status, output = self.run_steps("background_step 'two words' 1 sh -c 'echo why; exit 3'; step next 1 true")
        self.assertEqual(status, 1)
        self.assertIn("why\n", output)
        self.assertIn("FAILED two words: exit status 3", output)

    def test_the_summary_names_the_tests_that_failed(self):
        lines = ["FAILED tests/a.py::test_b - assert 0", "\\t 7 - core_test (Timeout)"]
        _, output = self.run_steps(f"step bad 1 sh -c \"printf '{lines[0]}\\n{lines[1]}\\n'; exit 1\"")
        self.assertIn(f"bad.log)\n  {lines[0]}\n  7 - core_test (Timeout)\nsteps:", output)

    def test_skips_are_counted_with_their_reasons(self):
        status, output = self.run_steps("step gpu 1 sh -c 'echo no driver; exit 77';"
                                        "step unit 1 printf 'skipped: a: no bf16\\nskipped: a: no bf16\\n'")
        self.assertEqual(status, 0)
        self.assertIn("SKIPPED gpu: no driver\n", output)
        self.assertIn("skipped cases: 2 of a: no bf16\n", output)
        self.assertTrue(output.endswith("steps: 1 passed, 0 failed, 1 skipped\n"), output)

    def test_the_summary_gives_each_steps_time(self):
        _, output = self.run_steps("background_step early 1 sleep 1; step late 1 sleep 2")
        for name, seconds in (("early", 1), ("late", 2)):
            self.assertGreaterEqual(int(re.search(rf"^ +\d+ +(\d+) +\d+  {name}$", output, re.M)[1]), seconds, output)

    def test_the_times_of_a_failed_run_reach_the_job_summary(self):
        with tempfile.NamedTemporaryFile("r") as summary:
            status, _ = self.run_steps("step bad 1 false", GITHUB_STEP_SUMMARY=summary.name)
            self.assertEqual(status, 1)
            self.assertRegex(summary.read(), r"\d+ +\d+ +\d+  bad\nFAILED bad")

    def test_a_skipped_step_can_be_made_to_fail(self):
        status, output = self.run_steps("step verbs 1 sh -c 'echo no qemu; exit 77'", GG_SKIPS_FAIL="1")
        self.assertEqual(status, 1)
        self.assertIn("FAILED verbs: may not be skipped: no qemu", output)


class Workflow(unittest.TestCase):
    def test_the_schedule_gets_every_long_part_from_the_script(self):
        command = re.search(r"scripts/test --list \w+", (ROOT / ".github/workflows/long.yml").read_text())[0]
        table = (ROOT / "tests/README.md").read_text().partition("| Long part |")[2].partition("\n\n")[0]
        parts = re.findall(r"`(.+?)`", " ".join(row.split("|")[1] for row in table.splitlines()[2:]))
        self.assertCountEqual(subprocess.check_output(command.split(), cwd=ROOT, text=True).split(), parts)

    def test_its_jobs_run_every_part_of_ci_once(self):
        jobs = re.findall(r"command: \.ci/run ([a-z ]+),", (ROOT / ".github/workflows/ci.yml").read_text())
        parts = re.search(r"^ci=\((.*)\)", (ROOT / "scripts/test").read_text(), re.M)[1]
        self.assertCountEqual(" ".join(jobs).split(), ["quick", *parts.split()])
