# SPDX-License-Identifier: Apache-2.0
"""The live page: each view, what it does while the cluster changes, and for whom. Run by tests/page/run."""
import re

from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import expect

from page_test import JOB, PHONE, PageTest

BACKGROUND = "getComputedStyle(document.body).backgroundColor"
VIEWS = ["#/jobs", "#/workers", f"#/jobs/{JOB}", "#/jobs/wide-mlp", "#/jobs/first-try"]
TEST_LOSS = "Test loss of the replicas"


def chart_of(page, title):
    return page.get_by_role("figure").filter(has=page.get_by_role("heading", name=title, exact=True))


def tile_of(page, name):
    """Its value and its scope."""
    return page.locator(".progress .tiles > div").filter(has=page.get_by_text(name, exact=True)).locator("dd")


class Views(PageTest):
    def test_jobs(self):
        page = self.open()
        expect(page).to_have_title("Jobs · GossipGraD")
        row = page.get_by_role("row", name=JOB)
        job = next(job for job in self.cluster.answers["/api/v1/jobs"]["items"] if job["metadata"]["name"] == JOB)
        progress = job["status"]["progress"]
        for text in ("Running", f"{int(progress['percent'])}%", f"{progress['test_accuracy'] * 100:.1f}%", f"{progress['loss']:.4f}"):
            expect(row).to_contain_text(text)
        # Those that train come first.
        expect(page.get_by_role("rowheader")).to_contain_text([JOB, "wide-mlp", "first-try"])

    def test_job(self):
        page = self.open_job()
        progress = self.cluster.job(JOB)["status"]["progress"]
        expect(page).to_have_title(re.compile(rf"^{int(progress['percent'])}% {JOB}"))
        expect(page.get_by_role("progressbar", name="Progress", exact=True)).to_have_js_property("value", progress["percent"])
        for title in ("Training loss", "Test accuracy of the replicas", "Samples per second", "Partner distance", "Waiting", "Staleness", "Learning rate"):
            chart = chart_of(page, title)
            expect(chart.locator(".line").first).to_have_attribute("d", re.compile(r"^M.*[LH]"))
            expect(chart.locator("p.visually-hidden")).to_contain_text("against step. ")
        expect(page.locator(".chart .band").first).to_have_attribute("d", re.compile(r"Z$"))
        expect(page.locator(".heat-0[d^=M]")).to_have_count(1)
        expect(page.get_by_role("region", name="Events")).to_contain_text("WorkerLost")
        expect(page.get_by_role("region", name="Settings")).to_contain_text("dissemination")
        members = page.get_by_role("region", name="Workers of this job")
        expect(members.get_by_role("row")).to_have_count(1 + len(self.cluster.job(JOB)["status"]["workers"]))

    def test_a_script_shows_its_rounds_and_each_evaluation_as_a_point(self):
        job = self.cluster.add_job("gpt", like=JOB)
        job["spec"]["script"] = {"command": ["python", "train.py"], "env": {}}
        job["status"]["conditions"].append({"type": "CountsRounds", "status": "True"})
        points = self.cluster.answers["/api/v1/jobs/gpt/history"]["points"]
        for i, point in enumerate(points):
            point["logged"] = {"val_loss": 3 - 3 * i // len(points), "reward": i}
        page = self.open_job("gpt")
        expect(chart_of(page, "val_loss").locator(".evaluation")).to_have_count(3)
        expect(chart_of(page, "reward").locator(".evaluation")).to_have_count(0)
        expect(page.locator(".progress").get_by_text("Round").first).to_be_visible()
        expect(page.locator(".choice").filter(has_text="step")).to_contain_text("round")

    def test_the_use_of_the_machines_is_shown_where_it_is_known(self):
        progress = self.cluster.add_job("pool", like=JOB)["status"]["progress"]
        machines = [{"worker": "fast", "samples": 32, "relative_speed": 1, "used_ratio": 0.25},
                    {"worker": "slow", "samples": 32, "relative_speed": 0.25, "used_ratio": 1}]
        progress["speed_use"] = {"used_ratio": 0.4, "held_back": "60% is lost because of a reason", "machines": machines}
        progress["total_speed_use"] = {"used_ratio": 0.7, "held_back": "", "machines": machines}
        page = self.open_job("pool")
        section = page.get_by_role("region", name="Use of the machines")
        expect(tile_of(page, "Speed used")).to_have_text(["40%", "last seconds"])
        expect(section).to_contain_text("uses 40% of its machines' summed speed (70% so far). 60% is lost because of a reason.")
        expect(section.get_by_role("row", name="slow").locator("td")).to_have_text(["32", "25%", "100%"])
        del progress["speed_use"]
        expect(tile_of(page, "Speed used")).to_have_text(["70%", "whole run"])
        del progress["total_speed_use"]
        expect(section).to_be_hidden()

    def test_sites_and_measured_links_are_shown(self):
        first, second = self.cluster.add_job("far", like=JOB)["status"]["workers"][:2]
        first["transport"] = "grpc over tcp; site: east; link: to b, round trip 60 ms"
        second["topology"] = {"site": "west"}
        page = self.open_job("far")
        expect(page.get_by_role("region", name="Long links").locator("td")).to_have_text(["east", "to b, round trip 60 ms"])
        for text in ("east", "west", "grpc over tcp"):
            expect(page.get_by_role("region", name="Workers of this job").get_by_text(text, exact=True)).to_be_visible()

    def test_a_ddp_job_shows_only_what_is_known(self):
        job = self.cluster.add_job("plain", like=JOB)
        job["spec"] = {"script": {"command": ["python", "train.py"], "ddp": True}, "workers": job["spec"]["workers"]}
        status = job["status"]
        status["progress"].update(step=108, total_steps=None, percent=None, eta_seconds=None, bits=4, lost_steps=7)
        save = {"name": "a", "step": 80, "replicas": 2, "workers": 2, "bytes": 1, "time": status["started"]}
        status.update(events=[], checkpoints=[save, save | {"name": "b", "step": 100, "replicas": 1}], last_save=save)
        restart = {"time": status["started"], "cause": "machine", "reason": "worker b was lost"}
        status.update(restarts=1, last_restarts=[restart], sites={"east": 1, "west": 1})
        status["workers"] = [worker for worker in status["workers"] if not worker["reason"]]
        page = self.open_job("plain")
        expect(chart_of(page, "Waiting")).to_be_visible()
        self.assertNotRegex(page.locator("main").inner_text(), r"(?i)epoch|partner|\bETA\b")
        for name, value in {"Gradients": "4 bits", "Last save": "step 80", "Steps lost": "7", "Restarts": "1", "Sites": "2"}.items():
            expect(tile_of(page, name).first).to_have_text(value)
        expect(page.get_by_role("row", name="machine")).to_contain_text("worker b was lost")
        expect(page.locator(".bar-row")).to_be_hidden()
        self.show(page, "#/jobs")
        expect(page.get_by_role("row", name="plain")).to_contain_text("step 108")
        expect(page.get_by_role("row", name="plain").locator("progress")).to_be_hidden()
        # A Trainer reports more.
        status["progress"].update(total_steps=216, percent=50, eta_seconds=42, logged={"loss": 1.5})
        self.show(page, "#/jobs/plain")
        expect(page.locator(".bar-row")).to_be_visible()
        expect(page.locator(".progress .facts")).to_have_text("Step108/216ETA42s")
        expect(tile_of(page, "loss").first).to_have_text("1.5")

    def test_script_job(self):
        job = self.cluster.add_job("gpt", like=JOB)
        job["spec"] = {"script": {"command": ["python", "train.py", "--note", "<b>it's</b>"], "env": {"HF_TOKEN": "secret"}},
                       "exchange": job["spec"]["exchange"], "workers": job["spec"]["workers"]}
        status = job["status"]
        status["conditions"].append({"type": "CountsSteps", "status": "True"})
        workers = sum(worker["rank"] is not None for worker in status["workers"])
        status["progress"].update(loss=None, test_accuracy=None, samples_per_second=2.5 * workers, logged={"reward": -3.5})
        points = self.cluster.answers["/api/v1/jobs/gpt/history"]["points"]
        for i, point in enumerate(points):
            point.update(loss=None, loss_min=None, loss_max=None, test_loss=None, test_accuracy=None, logged={"reward": -i})
        self.cluster.answers["/api/v1/workers"]["items"][0]["runs_scripts"] = True
        page = self.open_job("gpt")
        expect(page.locator(".subtitle").first).to_contain_text(r"python train.py --note '<b>it'\''s</b>'")
        expect(tile_of(page, "reward")).to_have_text(["-3.5", "last logged"])
        expect(tile_of(page, "Steps/s").first).to_have_text("2.5")
        for title in ("reward", "Steps per second"):
            expect(chart_of(page, title).locator(".line")).to_have_attribute("d", re.compile("L"))
        page.get_by_text("Chart data").first.click()
        expect(page.get_by_role("columnheader", name="reward")).to_be_visible()
        expect(page.get_by_role("table", name="Chart data").locator("tbody tr").first).to_be_visible()
        shown = page.locator("main").inner_text()
        self.assertIn("HF_TOKEN", shown)
        self.assertNotRegex(shown, "(?i)secret|accuracy|training loss|sample ring|ring wait|samples/s")
        # A name that comes later gets a chart too.
        for point in points[-3:]:
            point["logged"]["constructor"] = 7
        expect(chart_of(page, "constructor").locator(".evaluation").first).to_be_visible()
        self.show(page, "#/jobs")
        for text in ("python train.py", "reward -3.5", "2.5 steps/s"):
            expect(page.get_by_role("row", name="gpt")).to_contain_text(text)
        self.show(page, "#/workers")
        expect(page.get_by_role("cell", name="allowed")).to_have_count(1)

    def test_current_figures_stand_once(self):
        self.cluster.job(JOB)["status"]["progress"].update(loss=0.1111, samples_per_second=2222, test_accuracy=0.3333, comm_wait_ratio=0.444,
                                                           ring_wait_ratio=0)
        self.cluster.answers[f"/api/v1/jobs/{JOB}/history"]["points"][-1].update(
            loss=0.5555, samples_per_second=6666, test_accuracy=0.777, test_loss=0.8888, comm_wait_ratio=0.999, ring_wait_ratio=0,
            learning_rate=0.0123)
        page = self.open_job()
        expect(chart_of(page, "Learning rate").locator(".readout")).to_have_text("0.0123")  # no tile has it
        for title in ("Training loss", TEST_LOSS, "Test accuracy of the replicas", "Samples per second", "Waiting"):
            expect(chart_of(page, title).locator(".readout")).to_be_empty()
        expect(tile_of(page, "Training loss")).to_have_text(["0.1111", "latest step"])
        expect(tile_of(page, "Samples/s")).to_have_text(["2,222", "latest steps"])
        expect(tile_of(page, "Test accuracy")).to_have_text(["33.33%", "replicas, last evaluation"])
        expect(tile_of(page, "Exposed communication")).to_have_text(["44.4%", "whole run"])

    def test_figures_say_what_they_are_when_the_job_ends(self):
        page = self.open_job()
        expect(tile_of(page, "Training loss").last).to_have_text("latest step")
        status = self.cluster.job(JOB)["status"]
        result = {**self.cluster.job("first-try")["status"]["result"], "test_accuracy": 0.9125, "samples_per_second": 1234}
        status.update(result=result, progress={**status["progress"], "test_accuracy": 0.875})
        expect(tile_of(page, "Training loss").last).to_have_text("mean of the last epoch")
        expect(tile_of(page, "Samples/s")).to_have_text(["1,234", "whole run"])
        expect(tile_of(page, "Test accuracy")).to_have_text(["91.25%", "averaged model"])
        result["test_accuracy"] = None  # no final average
        expect(tile_of(page, "Test accuracy")).to_have_text(["87.50%", "replicas, last evaluation"])

    def test_paused_job_does_not_claim_that_it_never_waited(self):
        status = self.cluster.job(JOB)["status"]
        status["state"] = "Paused"
        status["progress"].update(samples_per_second=0, comm_wait_ratio=0, ring_wait_ratio=0)
        expect(tile_of(self.open_job(), "Exposed communication").first).to_have_text("–")

    def test_test_loss_has_a_curve_once_it_is_reported(self):
        points = self.cluster.answers[f"/api/v1/jobs/{JOB}/history"]["points"]
        for point in points:
            point["test_loss"] = None
        self.cluster.job(JOB)["status"]["progress"].update(regression=True, test_accuracy=None, test_loss=None)
        page = self.open_job()
        expect(page.locator(".chart .line").first).to_have_attribute("d", re.compile("L"))
        expect(chart_of(page, TEST_LOSS)).to_be_hidden()
        expect(tile_of(page, "Test loss").first).to_have_text("–")
        for point in points:
            point["test_loss"] = {1: 0.75, 2: 0.5, 3: 0.625}.get(int(point["epoch"]))
        self.cluster.job(JOB)["status"]["progress"]["test_loss"] = 0.625
        expect(chart_of(page, TEST_LOSS)).to_contain_text("from 0.7500 to 0.6250, lowest 0.5000, highest 0.7500")
        expect(tile_of(page, "Test loss")).to_have_text(["0.6250", "replicas, last evaluation"])

    def test_job_that_waits_says_why(self):
        page = self.open_job("wide-mlp")
        notice = page.get_by_role("region", name="Why")
        expect(notice).to_contain_text(self.cluster.job("wide-mlp")["status"]["reason"])
        expect(notice).to_contain_text("gg-worker --coordinator")

    def test_advice_fits_the_cluster_and_the_job(self):
        server = self.cluster.answers["/api/v1/server"]
        server["issues_tokens"] = True
        page = self.open_job("wide-mlp")
        advice = page.get_by_role("region", name="Why").locator("pre")
        expect(advice).to_have_text("ggctl join-command  # Run what it prints on each machine.")
        self.cluster.job("wide-mlp")["spec"]["workers"]["dedicated"] = True
        expect(advice).to_contain_text(re.compile("suspended.*kubectl get.*join-command.*--job wide-mlp", re.S))
        server["issues_tokens"] = False
        page.reload()
        expect(advice).to_contain_text("--tls DIR --job wide-mlp")

    def test_only_changed_settings_are_open(self):
        settings = self.open_job("wide-mlp").get_by_role("region", name="Settings")
        expect(settings.get_by_text("[512, 512]")).to_be_visible()
        expect(settings.get_by_text("bucket_bytes")).to_be_hidden()
        settings.get_by_text("default values").click()
        expect(settings.get_by_text("bucket_bytes")).to_be_visible()
        expect(settings).not_to_contain_text("elastic_beta")

    def test_checkpoints_say_where_they_are(self):
        common = {"step": 1, "replicas": 1, "workers": 1, "bytes": 1, "time": None}
        self.cluster.job(JOB)["status"]["checkpoints"] = [
            {**common, "name": "a", "uploaded": True}, {**common, "name": "b", "passed_over": True}, {**common, "name": "c"}]
        rows = self.open_job().get_by_role("table", name="Checkpoints").locator("tbody tr")
        expect(rows).to_contain_text(["on workers only", "passed over", "at the coordinator"])

    def test_job_that_failed_says_why(self):
        self.cluster.add_job("broken", "first-try", state="Failed", reason="worker w1: no such folder: /data", result=None)
        expect(self.open_job("broken").get_by_role("region", name="Why")).to_contain_text("no such folder: /data")

    def test_job_that_is_over_shows_its_outcome(self):
        result = self.cluster.job("first-try")["status"]["result"]
        outcome = self.open_job("first-try").get_by_role("region", name="Outcome")
        expect(outcome).to_contain_text(f"{result['test_accuracy'] * 100:.2f}%")
        expect(outcome.get_by_role("rowheader", name="comm_wait")).to_be_visible()

    def test_outcome_shows_top5_and_class_names_as_text(self):
        result = self.cluster.job("first-try")["status"]["result"]
        result.update(test_top5_accuracy=0.9876, classes=6, class_names=["<b>a</b>", "b", "c", "d", "e", "f"])
        outcome = self.open_job("first-try").get_by_role("region", name="Outcome")
        expect(outcome).to_contain_text("98.76%")
        expect(outcome).to_contain_text("Classes (6): <b>a</b>, b, c, d, e and 1 more")

    def test_regression_has_a_test_loss_and_no_accuracy(self):
        status = self.cluster.job("first-try")["status"]
        status["progress"].update(regression=True, test_accuracy=None)
        status["result"].update(regression=True, test_accuracy=None, replica_accuracy=[], test_loss=0.4321)
        page = self.open_job("first-try")
        expect(page.get_by_role("region", name="Outcome")).to_contain_text("0.4321")
        expect(page.locator(".chart .line").first).to_be_visible()
        expect(page.locator("main")).not_to_contain_text("accuracy", ignore_case=True, use_inner_text=True)

    def test_workers(self):
        page = self.open("#/workers")
        for worker in self.cluster.answers["/api/v1/workers"]["items"]:
            expect(page.get_by_role("row", name=worker["name"])).to_contain_text(worker["state"])

    def test_empty_cluster_tells_the_next_command(self):
        for kind in ("jobs", "workers"):
            self.cluster.answers[f"/api/v1/{kind}"]["items"] = []
        page = self.open()
        expect(page.get_by_text("ggctl submit -f")).to_be_visible()
        page.get_by_role("link", name="Workers").click()
        expect(page.get_by_text("gg-worker --coordinator")).to_be_visible()

    def test_unknown_job(self):
        self.may_fail_to_load = True
        page = self.open("#/jobs/nobody")
        expect(page.get_by_text("no job has the name or id nobody")).to_be_visible()
        page.get_by_role("link", name="All jobs").click()
        expect(page.locator("h1")).to_have_text("Jobs")

    def test_refused_part_leaves_the_rest(self):
        self.may_fail_to_load = True
        del self.cluster.answers[f"/api/v1/jobs/{JOB}/history"]
        page = self.open_job()
        expect(page.get_by_text("no job has the name or id fashion-lenet/history")).to_be_visible()
        expect(page.get_by_role("region", name="Partners")).to_contain_text("step ")
        expect(page.locator("#connection")).to_have_text("live")

    def test_many_workers_are_a_table(self):
        names = [f"worker-{i}" for i in range(100)]
        self.cluster.answers[f"/api/v1/jobs/{JOB}/partners"].update(
            workers=names, steps=[{"step": 0, "pairs": [[rank, (rank + 1) % 100] for rank in range(100)]}])
        partners = self.open_job().get_by_role("region", name="Partners", exact=True)
        expect(partners.locator("svg")).to_be_hidden()
        expect(partners.get_by_role("row", name="worker-7 worker-8 worker-6")).to_be_visible()  # sends to, receives from

    def test_ten_thousand_workers_come_in_pages(self):
        size = 10000
        names = [f"worker-{i}" for i in range(size)]
        like = self.cluster.job(JOB)["status"]["workers"][0]
        self.cluster.answers[f"/api/v1/jobs/{JOB}/partners"].update(
            workers=names, steps=[{"step": 0, "pairs": [[rank, (rank + 1) % size] for rank in range(size)]}])
        partner_queries = []

        def answer(path, query):
            code, document = self.cluster(path, query)
            if path.endswith("/partners"):
                partner_queries.append(query)
            if path not in ("/api/v1/workers", f"/api/v1/jobs/{JOB}"):
                return code, document
            ranks = [rank for rank in range(size) if query.get("match", "") in names[rank]][::-1 if "order" in query else 1]
            rows = [{**like, "name": names[rank], "rank": rank} for rank in ranks[int(query["offset"]):][:int(query["limit"])]]
            document = {**document, "worker_counts": {"matching": len(ranks), "states": {"running": size}}}
            if path.endswith("workers"):
                return code, {**document, "items": rows}
            return code, {**document, "status": {**document["status"], "workers": rows, "members_omitted": size - len(rows)}}

        self.server.answer = answer
        job_page = self.open_job()
        expect(job_page.get_by_text("10000/")).to_be_visible()
        for page in (job_page, self.open("#/workers")):
            pager = page.get_by_role("group", name="Pages of workers")
            first = page.locator(".scroll.card tbody th").first
            expect(page.get_by_text("10,000 workers: 10,000 running")).to_be_visible()
            pager.get_by_role("button", name="Next").click()
            expect(pager).to_contain_text("101–200 of 10,000")
            expect(first).to_have_text("worker-100")
            pager.get_by_role("checkbox").check()
            expect(first).to_have_text("worker-9999")
            pager.get_by_role("searchbox").fill("nobody")
            expect(pager).to_contain_text("No match")
            pager.get_by_role("searchbox").fill("er-4242")
            expect(first).to_have_text("worker-4242")
        partners = job_page.get_by_role("region", name="Partners", exact=True)
        partners.get_by_role("searchbox").fill("er-777")
        expect(partners.get_by_role("row", name="worker-777 worker-778 worker-776")).to_be_visible()
        self.assertEqual(partner_queries, [{"steps": "1"}])
        with job_page.expect_response(lambda response: "/partners" in response.url):
            partners.get_by_role("button", name="Update").click()

    def test_numbers_are_written_as_ggctl_does(self):
        written = self.open().evaluate("""async () => {
          const f = await import('./format.js');
          return [f.duration(42.9), f.duration(192), f.duration(18240), f.duration(266400), f.thousands(12345), f.thousands(-1234567), f.thousands(999),
                  f.percent(0.903), f.bytes(456), f.bytes(1234567), f.bytes(45.6e9), f.fixed(0.41271), f.duration(null), f.percent(null)];
        }""")
        self.assertEqual(written, ["42s", "3m12s", "5h04m", "3d2h", "12,345", "-1,234,567", "999",
                                   "90.3%", "456 B", "1.23 MB", "45.6 GB", "0.4127", "–", "–"])


class Changes(PageTest):
    def test_numbers_change_in_place(self):
        page = self.open()
        link = page.get_by_role("link", name=JOB)
        link.focus()
        link.evaluate("link => { link.closest('tr').same = true; }")
        for job in self.cluster.answers["/api/v1/jobs"]["items"]:
            if job["metadata"]["name"] == JOB:
                job["status"]["progress"].update(loss=0.1234, percent=93.0)
        row = page.get_by_role("row", name=JOB)
        expect(row).to_contain_text("0.1234")
        expect(row).to_contain_text("93%")
        self.assertTrue(row.evaluate("row => row.same"), "the row was made anew")
        expect(link).to_be_focused()

    def test_focus_stays_on_a_row_that_moves(self):
        page = self.open()
        link = page.get_by_role("link", name=JOB)
        link.focus()
        for job in self.cluster.answers["/api/v1/jobs"]["items"]:
            if job["metadata"]["name"] == JOB:
                job["status"]["state"] = "Succeeded"
        expect(page.get_by_role("rowheader")).to_contain_text(["wide-mlp", JOB])
        expect(link).to_be_focused()

    def test_curves_go_on(self):
        page = self.open_job()
        line = page.locator(".chart .line").first
        expect(line).to_have_attribute("d", re.compile("L"))
        before = line.get_attribute("d")
        points = self.cluster.answers[f"/api/v1/jobs/{JOB}/history"]["points"]
        points.append({**points[-1], "steps_run": points[-1]["steps_run"] + 500, "time": "2030-01-01T00:00:00.000Z"})
        expect(line).not_to_have_attribute("d", before)

    def test_steps_that_were_done_anew_replace_the_old_ones(self):
        history = self.cluster.answers[f"/api/v1/jobs/{JOB}/history"]
        points = [{**history["points"][-1], "steps_run": step, "time": f"2030-01-01T00:0{minute}:00.000Z"} for minute, step in enumerate((0, 10, 20, 5, 15, 25))]
        history.update(points=points, workers=[])
        page = self.open_job()
        line = page.locator(".chart .line").first
        expect(line).to_have_attribute("d", re.compile("L"))
        places = [float(x) for x in re.findall(r"[ML]([\d.]+) ", line.get_attribute("d"))]
        self.assertEqual(len(places), 4)  # 0, 5, 15, 25
        self.assertEqual(places, sorted(places))
        page.get_by_text("time", exact=True).click()
        expect(line).to_have_attribute("d", re.compile("^M[^L]*(L[^L]*){5}$"))

    def test_server_that_goes_away_and_comes_back(self):
        self.may_fail_to_load = True
        page = self.open()
        row = page.get_by_role("row", name=JOB)
        expect(row).to_be_visible()
        self.server.stop()
        expect(page.get_by_role("status")).to_contain_text("The server has not answered since")
        expect(row).to_be_visible()  # what was known stays
        page.get_by_role("button", name="Try now").click()
        self.cluster.add_job("after-the-restart", JOB)
        self.server.start()
        expect(page.get_by_role("row", name="after-the-restart")).to_be_visible()
        expect(page.locator("#away")).to_be_hidden()

    def test_page_that_was_opened_before_the_server_answers(self):
        self.may_fail_to_load = True
        answer, self.server.answer = self.server.answer, lambda path, query: (503, {"error": "cannot reach the coordinator"})
        page = self.open()
        expect(page.get_by_role("status")).to_contain_text("cannot reach the coordinator")
        self.server.answer = answer
        expect(page.get_by_role("row", name=JOB)).to_be_visible()  # without a click

    def test_hostile_texts_are_shown_as_text(self):
        evil = "<img src=x onerror=\"document.title='hacked'\"><script>document.title='hacked'</script>"
        job = self.cluster.add_job(evil, JOB, reason=evil)
        job["spec"]["model"]["file"] = evil
        job["spec"]["data"]["path"] = "/data\nSucceeded" + evil
        job["status"]["checkpoints"] = [{"name": evil, "step": 1, "replicas": 1, "workers": 1, "bytes": 1, "time": None}]
        self.cluster.answers[f"/api/v1/jobs/{evil}/history"]["workers"][0]["worker_id"] = evil
        self.cluster.answers[f"/api/v1/jobs/{evil}/partners"]["workers"][0] = evil
        job["status"]["events"].append({"time": "2026-01-01T00:00:00.000Z", "type": evil, "reason": evil, "message": evil, "worker": evil})
        for worker in job["status"]["workers"]:
            worker.update(name=evil + worker["name"], reason=evil, state=evil, host=evil)
        page = self.open()
        page.get_by_role("link", name=evil).click()
        expect(page.locator("h1")).to_have_text(evil)
        expect(page.get_by_role("region", name="Events")).to_contain_text(evil)
        expect(page.get_by_role("region", name="Settings")).to_contain_text("/data Succeeded" + evil, use_inner_text=True)
        expect(page.get_by_role("rowheader", name=evil, exact=True)).to_be_visible()
        expect(page.locator(".heat-0[d^=M]")).to_have_count(1)
        self.assertEqual(page.locator("main img, main script").count(), 0)
        self.assertNotEqual(page.title(), "hacked")


class Renderer(PageTest):
    """chart.js with data that no recorded job has."""

    def draw(self, *charts):
        page = self.open()
        page.evaluate("""async (charts) => {
          const {Chart} = await import('./chart.js');
          for (const data of charts) {
            const chart = new Chart({standalone: true});
            document.body.append(chart.element);
            chart.update({title: 'chart', ...data});
          }
        }""", charts)
        return page.locator("body > .chart")

    def test_any_values_lie_on_an_axis_with_distinct_ticks(self):
        courses = [[5], [1, 1], [1, 1.01], [0.7, 1.8], [2.3, 13], [9e-5, 1.2e-4], [1000.1, 1000.9], [1e-30, 1e30]]
        charts = [{"log": log, "series": [{"x": list(range(len(y))), "y": y}]} for y in courses for log in (False, True)]
        charts += [{"series": [{"x": [0, 1], "y": y}]} for y in ([0, 0], [-1, -1], [-3, 2])]
        for data, chart in zip(charts, self.draw(*charts).all(), strict=True):
            with self.subTest(data):
                ticks = chart.locator(".rule + text").all_text_contents()
                self.assertTrue(2 <= len(set(ticks)) == len(ticks) <= 10, ticks)
                tops = re.findall(r"[ML][\d.]+ ([\d.]+)", chart.locator(".line").get_attribute("d"))
                self.assertEqual([8 <= float(top) <= 238 for top in tops], [True] * len(data["series"][0]["y"]))

    def test_what_cannot_be_drawn_is_named(self):
        series = [{"name": "<b>there</b>", "y": [2, None, 1]}, {"name": "zero", "y": [0, 0, 0]}, {"name": "none", "y": []}]
        charts = self.draw({"x": [1, 2, 3], "log": True, "series": series},
                           *({"kind": kind, "x": [], "series": series[2:]} for kind in ("lines", "bars", "heat")))
        expect(charts.locator(".note")).to_have_text(["No values to draw: zero, none."] + ["No values to draw: none."] * 3)
        expect(charts.first.locator(".legend")).to_have_text("<b>there</b>")
        expect(charts.first.locator(".line").first).to_have_attribute("d", re.compile("L"))
        expect(charts.get_by_role("img")).to_have_count(1)

    def test_close_marks_share_a_label(self):
        marks = [{"x": x, "label": str(i + 1), "warning": i == 1} for i, x in enumerate((0, 5, 5.1, 11))]
        chart = self.draw({"x": [0, 10], "series": [{"y": [1, 2]}], "marks": marks})
        expect(chart.locator("text.mark")).to_have_text(["1", "2–3"])
        expect(chart.locator("path.mark.warning")).to_have_count(1)

    def test_heat_map_joins_cells_and_tells_the_one_under_the_pointer(self):
        chart = self.draw({"kind": "heat", "unit": "ratio", "x": [0, 1, 2, 3, 4], "series": [{"name": "a", "y": [None, 1, 1.05, None, 4]}]})
        for level in (0, 5):
            expect(chart.locator(f"path.heat-{level}")).to_have_attribute("d", re.compile("^M[^M]*$"))
        chart.locator("path.heat-5").hover()
        expect(chart.locator(".readout")).to_have_text("a at epoch 4.0: 4.00×")


class Readers(PageTest):
    """Everybody can use it: with a keyboard, a screen reader, a phone, at night."""

    def test_accessibility_rules(self):
        for views, options in ((VIEWS, {"color_scheme": "light"}), (VIEWS[:3], {"color_scheme": "dark"}), (VIEWS[:1], {"viewport": PHONE})):
            page = self.open(**options)
            for view in views:
                with self.subTest(view=view, **options):
                    self.show(page, view)
                    closed = page.locator("details:not([open]) > summary:visible")
                    while closed.count():
                        closed.first.click()
                    found = Axe().run(page)
                    self.assertEqual(found.violations_count, 0, found.generate_report())

    def test_keyboard(self):
        page = self.open()
        expect(page.get_by_role("row", name=JOB)).to_be_visible()
        page.keyboard.press("Tab")
        expect(page.get_by_role("link", name="Skip to the content")).to_be_focused()
        page.keyboard.press("Enter")
        expect(page.locator("main")).to_be_focused()
        page.get_by_role("button", name="Accuracy").focus()
        page.keyboard.press("Enter")
        expect(page.get_by_role("columnheader", name="Accuracy")).to_have_attribute("aria-sort", "descending")
        page.get_by_role("link", name=JOB).focus()
        page.keyboard.press("Enter")
        expect(page.locator("h1")).to_have_text(JOB)
        expect(page.locator("h1")).to_be_focused()  # a screen reader goes on from here
        page.get_by_role("radio", name="step").focus()
        page.keyboard.press("ArrowRight")
        expect(page.get_by_role("radio", name="epoch")).to_be_checked()
        expect(page.locator(".chart p.visually-hidden").first).to_contain_text("against epoch")

    def test_sorting_goes_back_to_the_given_order(self):
        page = self.open("#/workers")
        names = page.get_by_role("rowheader")
        expect(names.first).to_have_text("w0")
        given = names.all_text_contents()
        head = page.get_by_role("button", name="Name")
        for order in (sorted(given), sorted(given, reverse=True), given):
            head.click()
            expect(names).to_have_text(order)

    def test_pointer_reads_all_curves_at_one_step(self):
        page = self.open_job()
        charts = page.locator(".chart svg")
        expect(page.locator(".chart .line").first).to_have_attribute("d", re.compile("L"))
        charts.first.hover(position={"x": 150, "y": 60})
        curves = page.get_by_role("region", name="Curves", exact=True)
        expect(curves.locator(".section-head")).to_contain_text("at step")
        shown = int(re.search(r"at step ([\d,]+)", curves.locator(".section-head").inner_text())[1].replace(",", ""))
        point = next(point for point in self.cluster.answers[f"/api/v1/jobs/{JOB}/history"]["points"] if point["steps_run"] == shown)
        expect(curves.locator("figcaption", has_text="Training loss")).to_contain_text(f"{point['loss']:.4f}")
        expect(curves.locator("figcaption", has_text="Samples per second")).to_contain_text(f"{point['samples_per_second']:,.0f}")

    def test_dark_and_light(self):
        page = self.open(color_scheme="dark")
        dark = page.evaluate(BACKGROUND)
        page.emulate_media(color_scheme="light")
        light = page.evaluate(BACKGROUND)
        self.assertNotEqual(dark, light)
        page.get_by_text("dark", exact=True).click()
        self.assertEqual(page.evaluate(BACKGROUND), dark)
        page.reload()
        self.assertEqual(page.evaluate(BACKGROUND), dark, "the choice was forgotten")
        page.get_by_text("auto", exact=True).click()
        self.assertEqual(page.evaluate(BACKGROUND), light)

    def test_phone_scrolls_one_way(self):
        page = self.open(viewport=PHONE)
        for view in VIEWS:
            with self.subTest(view=view):
                self.show(page, view)
                self.assertLessEqual(page.evaluate("document.documentElement.scrollWidth"), PHONE["width"])

    def test_reduced_motion_stands_still(self):
        page = self.open_job(reduced_motion="reduce")
        button = page.get_by_role("button", name="Play the animation of partners")
        expect(button).to_be_visible()
        self.assertEqual(page.locator(".travellers circle:not([visibility=hidden])").count(), 0)
        button.click()
        expect(page.locator(".travellers circle:not([visibility=hidden])").first).to_be_visible()
