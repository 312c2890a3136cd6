# SPDX-License-Identifier: Apache-2.0
"""A cluster that nobody watches loses no result, leaks no secret and keeps no machine busy in vain."""

import base64
import contextlib
import json
import os
import re
import shutil
import socket
import sqlite3
import subprocess
import sys
import textwrap
import urllib.request

from gg_cluster import ClusterTest, CTest
from gg_daemons import wait_for
from gg_team import Team

FAILED = 8  # ggctl's exit code.
SECRET = "made-up 4711 $value"


class TeamTest(ClusterTest):
    def open(self, *flags):
        team = self.enterContext(Team(self.folder))
        team.open(*flags)
        return team


@CTest(timeout=600)
class Results(TeamTest):
    def test_log_and_output_outlive_the_machine_and_the_coordinators_disk(self):
        team = self.open()
        team.add_worker("box1")
        text = "seq 9000; mkdir -p out/more; echo 1 >out/a; ln -s ../a out/more/b"
        team.shell("job", text, "--wait", model__output="out/")
        team.kill("box1")
        team.ggctl("admin", "snapshot", "--out", "backup")
        team.kill("coordinator")
        shutil.rmtree(team.state)
        team.state.mkdir()
        shutil.copy(self.folder / "backup", team.state / "store.db")
        team.serve()
        numbers = re.findall(r"^\D*?(\d+)(?: .*)?$", team.ggctl("logs", "job"), re.MULTILINE)
        self.assertIn(" ".join(map(str, range(1, 9001))), " ".join(numbers))
        self.assertEqual(len(team.ggctl("logs", "job", "--tail", 3, "-f").splitlines()), 3)
        team.ggctl("model", "pull", "job")
        self.assertEqual((self.folder / "out/more/b").read_text(), "1\n")
        self.assertIn("exists", team.ggctl("model", "pull", "job", code=None))
        team.add_worker("box1")

    def test_the_output_has_what_the_program_wrote_on_any_machine(self):
        team = self.open()
        for name in ("box1", "box2", "box3"):
            team.add_worker(name)
        text = "sleep 0.$RANK; mkdir -p out/in; ln -s .. out/in/loop; echo $RANK | tee out/in/$RANK out/same"
        team.shell("job", text, "--workers", 3, "--wait", model__output="out", checkpoint__folder="out")
        team.ggctl("model", "pull", "job")
        files = filter(os.path.isfile, self.folder.glob("out/**/*"))
        self.assertEqual({file.name: int(file.read_text()) for file in files}, {"0": 0, "1": 1, "2": 2, "same": 0})
        setup = {"script__setup": "mkdir out\ntouch out/base\nln -s out link", "code": FAILED}
        self.assertIn("has not written it", team.shell("idle", "true", "--wait", model__output="out", **setup))
        self.assertIn("is a link", team.shell("link", "true", "--wait", checkpoint__folder="link", **setup))

    def test_a_cut_snapshot_is_refused(self):
        team = self.open()
        team.ggctl("admin", "snapshot", "--out", "backup")
        team.kill("coordinator")
        (team.state / "store.db").write_bytes((self.folder / "backup").read_bytes()[:-200])
        with self.assertRaisesRegex(Exception, "restoring the snapshot .* corrupt"):
            team.serve()

    def test_a_model_without_room_fails_the_job_and_arrives_later(self):
        team = self.open("--files-gib", 0.01)
        team.add_worker("box1")
        team.shell("first", "truncate -s 6M model.pt", "--wait", model__output="model.pt")
        said = team.shell("second", "truncate -s 7M model.pt", "--wait", model__output="model.pt", code=FAILED)
        self.assertIn("keeps it and tries again", said)
        self.assertIn("has not written it", team.shell("none", "true", "--wait", model__output="m.pt", code=FAILED))
        team.kill("box1")
        team.ggctl("delete", "job", "first")
        team.add_worker("box1")
        wait_for(lambda: "Wrote" in team.ggctl("model", "pull", "second", code=None), "the model", every=0.3)
        self.assertEqual((self.folder / "model.pt").stat().st_size, 7 << 20)

    def test_only_a_job_without_an_only_copy_expires(self):
        team = self.open()
        team.add_worker("box1")
        for name in ("pulled", "waiting"):
            team.shell(name, f"echo 1 >{name}.pt", "--wait", model__output=f"{name}.pt")
        team.shell("failed", "echo 1 >failed.pt; exit 1", "--wait", model__output="failed.pt", code=FAILED)
        team.shell("empty", "true", "--wait")
        team.ggctl("model", "pull", "pulled")
        team.ggctl("model", "pull", "failed")
        team.kill("box1")
        team.kill("coordinator")
        team.serve("--fail-points", f"clock=shift({8 * 86400})")

        def jobs():
            return sorted(team.ggctl("get", "jobs", "-o", "name").split())

        wait_for(lambda: len(jobs()) <= 2, "the expiry", every=0.2)
        self.assertEqual(jobs(), ["job/failed", "job/waiting"])
        team.ggctl("model", "pull", "waiting")

    def test_an_upload_has_no_secret_of_the_cluster_under_any_name(self):
        team = self.open()
        team.add_worker("box1")
        project, key = team.project, (team.state / "certs/ca.key").read_text()
        (project / "cluster").symlink_to(team.state)
        team.ggctl("admin", "snapshot", "--out", project / "monday")
        team.ggctl("admin", "snapshot", "--store-only", "--out", project / "tuesday")
        (project / "copy.txt").write_text(key)
        (project / "secret.yaml").write_text(f"data:\n  tls.key: {base64.b64encode(key.encode()).decode()}\n")
        (project / "notes.txt").write_text(f"Join with:\n{textwrap.fill(team.token, 20)}\n", encoding="utf-16")
        before_mark = team.token.index("MIGHAgEA")
        (project / "nohup.out").write_text("x" * (2**20 - before_mark - 20) + team.token)
        (project / ".ggignore").write_text("!copy.txt\n")
        (project / "README").write_text("A token begins with ggjoin1. and a key with -----BEGIN PRIVATE KEY-----")
        with contextlib.closing(sqlite3.connect(project / "data.db")) as data:
            data.execute("CREATE TABLE events (text)")
        team.shell("job", "true", "--wait")
        (readme,) = self.folder.glob("box1/**/jobs/*/README")
        sent = {str(path.relative_to(readme.parent)) for path in readme.parent.rglob("*") if path.is_file()}
        self.assertLessEqual({"README", "data.db", "job.sh"}, sent)
        secrets = "monday|tuesday|copy|secret|notes|nohup|login|key$|-wal|db[.]files"
        self.assertEqual([path for path in sent if re.search(secrets, path)], [])
        (project / "train.py").write_text(f"TOKEN = {team.token!r}")
        self.assertIn("train.py holds a private key", team.submit("other", ["python3", "train.py"], code=None))

    def test_a_flood_keeps_its_start_and_its_end(self):
        team = self.open()
        team.add_worker("box1")
        team.shell("job", f"echo first; yes {'x' * 200} | head -c 100M; echo; echo last", "--wait")
        team.kill("box1")
        log = team.ggctl("logs", "job")
        self.assertRegex(log, r"(?s)first.*skipped \d+ bytes.*last")
        self.assertLess(len(log), 16 << 20)

    def test_a_program_restarts_from_its_last_whole_checkpoint_on_new_machines(self):
        team = self.open()
        team.add_worker("box1")
        team.add_worker("box2")
        text = f"""
            [ $TORCHELASTIC_RESTART_COUNT = 0 ] || exec echo found $(cat saved/last/*)
            [ $RANK != 0 ] || sleep 1  # Rank 1 has its own link before it hears of rank 0's.
            mkdir -p saved/1; ln -s $PWD/saved/1 saved/last; echo whole$RANK >saved/1/$RANK
            until [ -e {self.folder}/go ]; do echo step >>saved/train.log; sleep 0.2; done
            echo next >saved/1/$RANK
            [ $RANK = 0 ] || exec 7>>saved/1/$RANK
            sleep 7; echo waited; sleep 100"""
        team.shell("job", text, "--workers", 2, checkpoint__folder="saved")
        wait_for(lambda: any(each.get("uploaded") for each in team.status("job")["checkpoints"]), "an upload")
        (self.folder / "go").touch()
        team.await_log("job", "waited")
        team.kill("box2")
        team.add_worker("box3")
        team.ggctl("wait", "job")
        self.assertEqual(team.ggctl("logs", "job").count("found whole0 whole1"), 2)
        team.ggctl("checkpoint", "pull", "job")
        self.assertEqual([each.read_text() for each in self.folder.glob("checkpoint-*/saved/1/1")], ["whole1\n"])


@CTest(timeout=600)
class Identities(TeamTest):
    def test_a_machine_keeps_its_name_and_its_drain(self):
        team = self.open()
        name = team.add_worker("box1")
        self.assertEqual(team.add_worker("second", machine="box1"), f"{name}-2")
        team.ggctl("drain", name)
        team.kill("box1")
        self.assertEqual(team.add_worker("box1"), name)
        self.assertRegex(team.ggctl("get", "workers"), f"{name} .*drained")

    def test_a_certificate_with_the_hosts_name_stays_in_use(self):
        team = self.open()
        team.add_worker("box1", "--worker-id", socket.gethostname())
        team.kill("box1")
        team.ggctl("revoke", team.token)
        team.add_worker("box1")
        self.assertEqual(team.boot("box2").wait(30), 77)
        self.assertIn("was revoked", team.log_of("box2").read_text())

    def test_a_revoked_machine_leaves_its_job_and_stays_out(self):
        team = self.open()
        names = [team.add_worker(name) for name in ("box1", "box2", "box3")]
        team.kill("box3")
        team.ggctl("submit", "-f", self.long_job(), "--name", "job", "--workers", 2)
        team.ggctl("wait", "job", "--for", "step>1")
        for name in names[1:]:
            team.ggctl("revoke", name)
        self.assertEqual(team.process_of["box2"].wait(30), 77)
        self.assertRegex(team.events("job", "WorkerLost")[0], "revoked; 1 worker continues")
        team.ggctl("cancel", "job")
        team.kill("coordinator")
        team.serve()
        self.assertEqual(team.boot("box3").wait(30), 77)
        self.assertEqual(team.boot("box3", "--worker-id", "renamed").wait(30), 77)
        team.ggctl("revoke", "--undo", names[2])
        team.add_worker("box3")
        self.assertEqual(team.boot("box4").wait(30), 77)
        team.ggctl("revoke", "--undo", f"token/{names[1]}")
        team.add_worker("box4")
        self.assertIn("is not known", team.ggctl("revoke", "token/typo", code=None))
        self.assertIn("is known as typo", team.ggctl("revoke", "typo", code=None))

    def test_jobs_name_their_users_whom_an_admin_can_revoke(self):
        team = self.open()
        team.add_user("ada")
        team.add_user("bob")
        team.shell("job", "true", user="ada")
        owner = team.status("job")["owner"]
        self.assertRegex(owner, "^submit@ada-")
        watch = team.spawn("watch", team.ggctl_path, "watch", "job", variables=team.home("ada"))
        wait_for(team.log_of("watch").read_text, "the watch")
        self.assertIn("role admin", team.ggctl("revoke", owner, user="bob", code=None))
        team.ggctl("revoke", owner)
        self.assertNotEqual(watch.wait(30), 0)
        self.assertIn("was revoked", team.ggctl("get", "jobs", user="ada", code=None))
        team.ggctl("cancel", "job", user="bob")
        self.assertRegex(team.events("job", "CancelRequested")[0], "by submit@bob-")

    def test_a_secret_reaches_the_script_and_nothing_else(self):
        team = self.open()
        team.environment["KEY"] = SECRET
        text = 'echo length ${#KEY}; printf %.9s "$KEY"; sleep 0.1; echo "${KEY#?????????}"; echo "is $KEY" >&2; false'
        team.shell("job", text, "--secret", "KEY")
        self.assertNotIn(SECRET, team.shell("typed", "true", "--secret", f"KEY={SECRET}", code=2))
        self.assertIn("everyone can read", team.submit("word", ["echo", SECRET], "--secret", "KEY", code=None))
        del team.environment["KEY"]
        team.ggctl("admin", "snapshot", "--out", "backup")
        team.kill("coordinator")
        team.serve()
        team.add_worker("box1", "--script-wrapper", "nice")
        self.assertIn("is ***", team.ggctl("watch", "job", code=FAILED))
        team.spawn("ui", team.ggctl_path, "ui", "--listen", "127.0.0.1:0", variables=team.home("admin"))
        address = wait_for(lambda: re.search(r"http://[\d.:]+", team.log_of("ui").read_text()), "the page")[0]
        with urllib.request.urlopen(f"{address}/api/v1/jobs/job/log", timeout=30) as reply:
            lines = {line["message"] for line in json.load(reply)["items"]}
        self.assertLessEqual({f"length {len(SECRET)}", "***", "is ***"}, lines)
        files = filter(os.path.isfile, self.folder.rglob("*"))
        self.assertEqual([file for file in files if SECRET.encode() in file.read_bytes()], [])

    def test_a_repository_sends_what_git_would(self):
        team = self.open()
        team.add_worker("box1")
        texts = {".gitignore": "*.json\ndata/", ".ggignore": "notes\n!data/", "../admin/ignored": ".env"}
        for name in (*texts, ".env", "notes", "new", "kept.json", "other.json", "data/rows", "inner/.env", "inner/a"):
            (team.project / name).parent.mkdir(exist_ok=True)
            (team.project / name).write_text(texts.get(name, ""))
        (team.project / "inner/key.json").touch()
        commands = "git init; git init inner; git config --global core.excludesFile ~/ignored; git add -f kept.json"
        environment = team.environment | team.home("admin")
        subprocess.run(["sh", "-ec", commands], cwd=team.project, env=environment, check=True, capture_output=True)
        team.shell("job", "find . -type f ! -path './.g*' -printf 'has:%P\\n'", "--wait")
        sent = set(re.findall(r"has:(\S+)", team.ggctl("logs", "job")))
        self.assertEqual(sent, {"job.sh", "new", "kept.json", "data/rows", "inner/a"})


@CTest(label="cluster-rest", timeout=600)
class Costs(TeamTest):
    def test_no_process_outlives_its_job_or_its_worker(self):
        team = self.open()
        team.add_worker("box1")
        endings = {"cancelled": lambda: team.ggctl("cancel", "cancelled"), "lost": lambda: team.kill("box1")}
        for name, end in endings.items():
            team.shell(name, "(setsid env -i sleep 100 & echo child $!); sleep 100")
            child = "/proc/" + team.await_log(name, r"child (\d+)")[1]
            self.assertTrue(os.path.exists(child))
            end()
            wait_for(lambda child=child: not os.path.exists(child), "the child's end", 20)

    def test_a_time_limit_ends_the_job_and_its_idle_worker_leaves(self):
        team = self.open()
        team.shell("job", "sleep 100", workers__max_seconds=5)
        self.assertEqual(team.boot("box1", "--idle-seconds", 3).wait(60), 0)
        self.assertIn("time limit of 5s", team.status("job")["reason"])

    def test_a_job_lends_the_workers_above_its_minimum(self):
        team = self.open()
        for name in ("box1", "box2"):
            team.add_worker(name, "--fail-points", "step=sleep(50)")
        team.ggctl("submit", "-f", self.long_job(), "--name", "long", "--set=workers.min=1", "--set=workers.max=2")
        team.ggctl("wait", "long", "--for", "step>1")
        team.shell("wide", "true", "--workers", 2)
        team.ggctl("wait", "long", "--for", "step>30")
        self.assertEqual(team.events("long", "WorkerReleased"), [])
        team.ggctl("cancel", "wide")
        team.shell("short", "true", "--wait")
        wait_for(lambda: team.events("long", "WorkerJoined"), "the worker's return", every=0.3)

    def test_the_set_up_runs_once_on_each_machine_and_a_spare_replaces_a_bad_one(self):
        team = self.open()
        bad = team.add_worker("bad")
        team.add_worker("box1")
        team.add_worker("second", machine="box1")
        setup = f"if test $MACHINE = bad; then sleep 1; exit 3; fi; echo $MACHINE >>{self.folder}/installs"
        team.shell("job", "true", "--workers", 2, "--processes", 2, "--wait", script__setup=setup)
        self.assertEqual((self.folder / "installs").read_text(), "box1\n")
        self.assertIn(setup, team.ggctl("describe", "job", "job", "-o", "json"))
        self.assertRegex(team.events("job", "PutBack")[0], f"{bad}.*setup exited with status 3")
        team.shell("program", "test $MACHINE != bad", "--wait")
        team.shell("typo", "exit 1", "--wait", code=FAILED)
        self.assertEqual(team.status("typo")["restarts"], 1)

    def test_a_hung_script_shows_its_stack(self):
        team = self.open()
        team.add_worker("box1")
        (team.project / "hangs.py").write_text("import time\ndef read_mount(): time.sleep(100)\nread_mount()")
        command = ["sh", "-c", f"{sys.executable} -S hangs.py; true"]
        team.submit("job", command, "--wait", workers__start_timeout_seconds=5, code=FAILED)
        team.await_log("job", "line 2 in read_mount")
