# SPDX-License-Identifier: Apache-2.0
"""`ggctl completion`: the tab key in real shells. What is completed, tests/unit/ggctl/completion_test.cc checks."""
import os
import shutil
import subprocess
import unittest

from gg_cluster import BIN, PATIENCE, ClusterTest
from vt import TerminalProcess

# Where `completion fi` has become `completion fish`, the script for fish is printed. Its first lines:
FISH_SCRIPT = "ggctl completion fish | source"


class Shells(ClusterTest):
    def environment(self):
        # Nothing of who runs the tests: neither settings of shells nor clusters.
        return {"PATH": f"{BIN.resolve()}:{os.environ['PATH']}", "HOME": str(self.folder), "TERM": "dumb", "LC_ALL": "C.UTF-8", "PS1": "$ "}

    def shell(self, name, *flags):
        program = shutil.which(name)
        if program is None:
            self.skipTest(f"{name} is not installed")
        terminal = TerminalProcess([program, *flags], self.environment(), 200)
        self.addCleanup(terminal.destroy)
        return terminal

    def type(self, terminal, keys, expected):
        before = len(terminal.raw)
        os.write(terminal.master, keys.encode())
        terminal.wait_for(lambda: expected in terminal.raw[before:], f"{expected!r} after {keys!r}", 30 * PATIENCE)

    def test_bash(self):
        bash = self.shell("bash", "--norc", "--noprofile", "-i")
        # The mark is not in what is typed, only in what is printed.
        self.type(bash, "source <(ggctl completion bash); echo rea''dy\n", "ready")
        self.type(bash, "ggctl completion fi\t\n", FISH_SCRIPT)
        # bash splits words at '='.
        self.type(bash, "ggctl --color=ne\t completion fi\t\n", FISH_SCRIPT)

    def test_zsh(self):
        zsh = self.shell("zsh", "-f", "-i")
        self.type(zsh, "autoload -U compinit; compinit -u -D; source <(ggctl completion zsh); echo rea''dy\n", "ready")
        self.type(zsh, "ggctl completion fi\t\n", FISH_SCRIPT)
        self.type(zsh, "ggctl --color=ne\t completion fi\t\n", FISH_SCRIPT)

    def test_fish(self):
        if shutil.which("fish") is None:
            self.skipTest("fish is not installed")

        def completed(line):
            answer = subprocess.run(["fish", "--no-config", "-c", f"ggctl completion fish | source; complete -C '{line}'"],
                                    env=self.environment(), capture_output=True, text=True, timeout=60 * PATIENCE, check=True)
            return [word.split("\t")[0] for word in answer.stdout.splitlines()]

        self.assertEqual(completed("ggctl completion fi"), ["fish"])
        self.assertCountEqual(completed("ggctl submit --wa"), ["--watch", "--wait"])
        self.assertIn("config", completed("ggctl "))

    def test_plugins_of_kubectl(self):
        version = subprocess.run(["kubectl-gg", "version", "--client"], env=self.environment(), capture_output=True, text=True, check=True)
        self.assertIn("client", version.stdout)
        words = subprocess.run(["kubectl_complete-gg", "completion", "fi"], env=self.environment(), capture_output=True, text=True, check=True)
        self.assertEqual(words.stdout, "fish\n:4\n")

    def test_the_manual_page_has_no_mistakes(self):
        if shutil.which("mandoc") is None:
            self.skipTest("mandoc is not installed")
        page = subprocess.run([str(BIN / "ggctl"), "man"], env=self.environment(), capture_output=True, check=True).stdout
        lint = subprocess.run(["mandoc", "-T", "lint", "-W", "warning"], input=page, capture_output=True, check=False)
        # It has no date: the same program would print another page tomorrow.
        self.assertEqual([line for line in lint.stdout.decode().splitlines() if "missing date" not in line], [])


if __name__ == "__main__":
    unittest.main()
