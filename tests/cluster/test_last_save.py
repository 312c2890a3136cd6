# SPDX-License-Identifier: Apache-2.0
"""What becomes of a DDP program's last save, and the events about programs that stall or do not resume."""

import shutil
import sys
import textwrap
from pathlib import Path

from gg_cluster import ClusterTest, CTest
from gg_daemons import wait_for
from gg_team import Team

FAILED = 8
PRELUDE = "import os, signal, sys, time\nfrom saver import *\n"


@CTest(label="cluster-rest", timeout=600)
class LastSave(ClusterTest):
    def setUp(self):
        super().setUp()
        self.team = self.enterContext(Team(self.folder))
        self.team.environment["PYTHONPATH"] = str(Path(__file__).resolve().parents[2] / "python")
        self.team.open()
        self.team.add_worker("box0")
        shutil.copy(Path(__file__).with_name("programs") / "saver.py", self.team.project)

    def submit(self, text, *flags, command=(sys.executable, "run.py"), **fields):
        (self.team.project / "run.py").write_text(PRELUDE + textwrap.dedent(text))
        return self.team.submit("run", command, "--ddp", *flags, **{"checkpoint__folder": "saves", **fields})

    def submit_after_a_whole_save(self, text, *flags, **options):
        go = self.folder / "go"
        self.submit(f"load()\ntrain(2)\nsave(10)\ntrain_until('{go}')\n{textwrap.dedent(text)}", *flags, **options)
        wait_for(self.has_whole_save, "a save", every=0.2)
        go.touch()

    def has_whole_save(self):
        return any(each["replicas"] == each["workers"] for each in self.team.status("run")["checkpoints"])

    def resumed(self):
        return self.team.await_log("run", r"resumes at (\[.*])")[1]

    def pull(self, *flags):
        out = self.folder / f"pulled{''.join(flags)}"
        self.team.ggctl("checkpoint", "pull", "run", "--out", out, *flags)
        return [file.read_text() for file in sorted(out.glob("*/saves/*"))]

    def test_a_save_just_before_an_exception_can_be_pulled_with_the_output(self):
        text = "train(2); save(20); open('model.pt', 'w').write('weights'); raise OSError"
        self.submit(text, "--wait", checkpoint__restarts=0, model__output="model.pt", code=FAILED)
        self.assertEqual(self.pull(), ["20", "20"])
        self.team.ggctl("model", "pull", "run")
        self.assertEqual((self.folder / "model.pt").read_text(), "weights")

    def test_a_save_that_lacks_a_file_is_kept_beside_the_whole_one(self):
        self.submit_after_a_whole_save("save(20, ['model']); raise OSError")
        self.assertEqual(self.resumed(), "['10', '10']")
        self.assertEqual(len(self.team.events("run", "SaveUnconfirmed")), 1)
        self.assertEqual([self.pull(), self.pull("--unconfirmed")], [["10", "10"], ["20", "10"]])

    def test_a_save_that_is_cut_is_skipped_and_stays(self):
        text = """
            assert START == 0 or Path("saves/optimizer").read_text() != "2"
            load(); train(2); save(10); train_until('{go}')
            save(20); save(2, ['optimizer']); raise OSError
            """
        go = self.folder / "go"
        self.submit(text.format(go=go), checkpoint__restarts=1)
        wait_for(self.has_whole_save, "a save", every=0.2)
        go.touch()
        self.assertEqual(self.resumed(), "['10', '10']")
        (event,) = self.team.events("run", "SaveSkipped")
        self.assertEqual([self.pull(), self.pull("--checkpoint", event.split()[0])], [["10", "10"], ["20", "2"]])

    def test_the_only_writer_keeps_its_save_when_another_machine_is_lost(self):
        self.team.add_worker("box1")
        self.submit_after_a_whole_save("save(20); print('saved', RANK); time.sleep(100)", "--workers=2")
        self.team.await_log("run", "saved 0")
        self.team.kill("box1")
        self.team.add_worker("box2")
        self.assertEqual(self.resumed(), "['20', '20']")

    def test_a_save_that_fails_in_its_temporary_file_is_not_restored(self):
        self.submit_after_a_whole_save("save(20, ['model.tmp']); raise OSError")
        self.assertEqual(self.resumed(), "['10', '10']")

    def test_a_growing_list_of_metrics_is_no_save(self):
        text = """
            save(10**999); save(1, ['metrics.json']); train(60)
            save(12, ['metrics.json']); train(60); print('logged'); train(1000)
            """
        self.submit(text)
        self.team.await_log("run", "logged")
        names = [each["name"] for each in self.team.status("run")["checkpoints"]]
        self.assertEqual(names, ["checkpoint-000001-view-1"])

    def test_the_only_writer_needs_no_upload_from_a_machine_that_leaves(self):
        self.team.add_worker("box1")
        self.submit_after_a_whole_save("save(20); sys.exit(143)", "--workers=2", checkpoint__restarts=0)
        wait_for(lambda: any(each["workers"] == 1 for each in self.team.status("run")["checkpoints"]), "one part")
        self.assertEqual(self.pull(), ["20", "20"])

    def test_a_program_outlives_its_shell_and_keeps_its_pipe(self):
        text = """
            load()
            signal.signal(signal.SIGTERM, lambda *_: (time.sleep(2), print("saves"), save(20), sys.exit()))
            print("trains")
            time.sleep(100)
            """
        self.submit(text, command=("sh", "-c", f"{sys.executable} run.py | tee log"))
        self.team.await_log("run", "trains")
        self.team.add_worker("box1")
        self.team.process_of["box0"].terminate()
        self.assertEqual(self.resumed(), "['20', '20']")

    def test_a_stalled_program_shows_its_stack_and_restarts(self):
        text = """
            def read_from_dead_mount():
                time.sleep(100)
            load()
            train(2)
            save(20)
            read_from_dead_mount()
            """
        self.submit(text, script__step_timeout_seconds=3)
        self.assertEqual(self.resumed(), "['20', '20']")
        (event,) = self.team.events("run", "Stalled")
        self.assertRegex(event, r"run.py:\d+ in read_from_dead_mount")

    def test_a_restart_that_ignores_its_save_fails_and_keeps_it(self):
        text = """
            signal.signal(signal.SIGTERM, lambda *_: (save(2), sys.exit()))
            train(10 + 1000 * START); save(10); raise OSError
            """
        self.submit(text, "--wait", code=FAILED)
        (event,) = self.team.events("run", "StartedOver")
        self.assertIn("has not loaded checkpoint-000001-view-1", event)
        self.assertEqual(self.pull(), ["10", "10"])
        self.assertEqual(self.team.events("run", "NeverSaved"), [])

    def test_errors_before_the_save_is_opened_do_not_cost_it(self):
        self.submit("assert START not in (1, 2); load(); train(2); save(10); raise OSError")
        self.assertEqual(self.resumed(), "['10', '10']")

    def test_a_directory_that_is_never_written_is_reported(self):
        self.submit("train(2); save(2)", "--wait", checkpoint__folder="checkpoints")
        (event,) = self.team.events("run", "NeverSaved")
        self.assertIn("nothing in checkpoints", event)
