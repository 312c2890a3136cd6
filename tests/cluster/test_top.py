# SPDX-License-Identifier: Apache-2.0
"""`ggctl top` on a terminal: what its user sees, what keys do, and how the terminal is left."""
import os
import re
import signal
import unittest

from gg_cluster import LOCK_STEP, PATIENCE, ClusterTest
from gg_daemons import Daemons
from vt import TerminalProcess


class Top(ClusterTest):
    def setUp(self):
        super().setUp()
        self.daemons = self.enterContext(Daemons(2))
        self.daemons.ggctl("submit", "-f", self.job("long", samples=20000, epochs=100000), "--set", "workers.min=2", "--set",
                           "workers.max=2", *LOCK_STEP)

    def top(self, *arguments, columns=110, rows=30, **env):
        environment = {name: value for name, value in self.daemons.environment.items() if name not in ("COLUMNS", "LINES", "NO_COLOR")}
        environment.update({"TERM": "xterm-256color", "LC_ALL": "C.UTF-8", **env})
        terminal = TerminalProcess(self.daemons.command("top", *arguments), environment, columns, rows)
        self.addCleanup(terminal.destroy)
        terminal.before = terminal.settings()
        return terminal

    def wait_for(self, terminal, pattern):
        terminal.wait_for(lambda: re.search(pattern, terminal.screen.text()), pattern, 60 * PATIENCE)

    def check_left_as_it_was(self, terminal, code):
        self.assertEqual(terminal.finish(20 * PATIENCE), code)
        self.assertEqual(terminal.settings(), terminal.before)
        self.assertTrue(terminal.screen.cursor_visible)
        self.assertEqual(terminal.screen.text(), "")  # what was there before
        self.assertEqual(terminal.screen.unknown, [])

    def test_from_the_jobs_to_one_and_back(self):
        terminal = self.top()
        self.wait_for(terminal, r"(?m)^> long +Running")
        terminal.press("\r")
        self.wait_for(terminal, r"(?m)^loss +[▁-█ ]{3,}")
        self.wait_for(terminal, r"(?m)^computing +[█░▏▎▍▌▋▊▉]+ +[0-9.]+ ms")
        self.wait_for(terminal, r"(?m)^speed +uses \d+% of its machines' summed speed")
        self.wait_for(terminal, r"(?m)^partners +step \d+: w0 ⇄ w1$")
        self.assertEqual(len(terminal.screen.lines), 30)
        terminal.press("s")
        self.wait_for(terminal, "order: slowest")
        terminal.press("\x1b")
        self.wait_for(terminal, r"(?m)^> long +Running")
        terminal.press("q")
        self.check_left_as_it_was(terminal, 0)

    def test_a_pipe_gets_every_column(self):
        self.wait_for(self.top("long"), r"(?m)^speed +uses")
        self.assertRegex(self.daemons.ggctl("top", "long").stdout, r"(?m)^RANK .* USED .* HOST")

    def test_a_resized_window_is_filled_again(self):
        terminal = self.top("long")
        self.wait_for(terminal, r"(?m)^partners ")
        terminal.resize(60, 16)
        terminal.wait_for(lambda: len(terminal.screen.lines) == 16, "a frame of 16 lines", 30 * PATIENCE)
        self.assertLess(max(map(len, terminal.screen.text().split("\n"))), 60)
        terminal.press_ctrl_c()
        self.check_left_as_it_was(terminal, 0)

    def test_the_terminal_is_put_back_whatever_happens(self):
        for how in (signal.SIGTERM, signal.SIGABRT, signal.SIGSEGV):
            with self.subTest(how.name):
                terminal = self.top("long")
                self.wait_for(terminal, r"(?m)^partners ")
                os.kill(terminal.process.pid, how)
                self.check_left_as_it_was(terminal, 130 if how == signal.SIGTERM else -how)

    def test_no_colours_and_no_unicode_where_they_are_not_wanted(self):
        terminal = self.top("long", NO_COLOR="1", LC_ALL="C")
        self.wait_for(terminal, r"(?m)^computing +\[#+\.*\]")
        terminal.press("q")
        self.check_left_as_it_was(terminal, 0)
        self.assertTrue(terminal.raw.isascii())
        self.assertNotRegex(terminal.raw, r"\x1b\[[0-9;]*m")


if __name__ == "__main__":
    unittest.main()
