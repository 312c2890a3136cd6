# SPDX-License-Identifier: Apache-2.0
"""Dashboards read as files: the rules that keep them usable, without Grafana or daemons."""
import re
import subprocess
import sys
import tempfile
import unittest

import yaml

import panels
from scraper import MONITORING
from test_rules import promtool

sys.path.append(str(MONITORING))
import catalogue  # noqa: E402

UNITS = {"none", "short", "percentunit", "s", "bytes", "Bps", "ops", "flops", "reqps", "watt", "joule", "celsius"}
SCHEMA = 36
MANY = {"worker", "instance"}  # labels of which a large cluster has more values than fit into a panel


class Dashboards(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.boards = panels.dashboards()
        self.queries = [query for name, board in self.boards.items() for query in panels.queries(name, board)]

    def panels(self):
        """(where, panel) of all dashboards."""
        return [(f"{name}: {panel['title']}", panel) for name, board in self.boards.items() for panel in panels.panels_of(board)]

    def test_they_are_what_their_descriptions_make(self):
        done = subprocess.run([MONITORING / "make-dashboards", "--check"], capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_each_can_be_installed_again_and_leads_to_the_others(self):
        self.assertEqual(set(self.boards), {"overview.json", "job.json", "gossip.json", "worker.json"})
        uids = {board["uid"] for board in self.boards.values()}
        self.assertEqual(uids, {"gossipgrad-" + name.removesuffix(".json") for name in self.boards})
        for board in self.boards.values():
            self.assertNotIn("id", board)  # Grafana gives it
            self.assertEqual((board["schemaVersion"], board["editable"]), (SCHEMA, False))
            self.assertEqual([link["tags"] for link in board["links"]], [board["tags"]])
        links = re.findall(r"/d/([\w-]+)", str(self.boards))
        self.assertTrue(links and set(links) <= uids)

    def test_menus_offer_all_and_follow_the_time(self):
        for name, board in self.boards.items():
            source, *menus = board["templating"]["list"]
            self.assertEqual((source["name"], source["type"]), ("datasource", "datasource"), name)
            self.assertIn("job", {menu["name"] for menu in menus}, name)
            for menu in menus:
                self.assertEqual((menu["multi"], menu["includeAll"], menu["allValue"], menu["refresh"]), (True, True, ".+", 2), name)
                selector, label = re.fullmatch(r"label_values\((.+), (\w+)\)", menu["definition"]).groups()
                for metric in re.findall(r"gossipgrad_\w+", selector):
                    self.assertTrue(label in {"job", "instance"} or label in catalogue.metrics()[metric].labels, menu)

    def test_a_panel_says_what_it_shows_in_which_unit(self):
        for where, panel in self.panels():
            self.assertGreater(len(panel["description"]), 20, where)
            self.assertIn(panel["fieldConfig"]["defaults"]["unit"], UNITS, where)
            self.assertTrue(panel["targets"], where)
            sources = {source["uid"] for source in [panel["datasource"], *(target["datasource"] for target in panel["targets"])]}
            self.assertEqual(sources, {"${datasource}"}, where)
            self.assertEqual(len({target["legendFormat"] for target in panel["targets"]}), len(panel["targets"]), where)

    def test_a_panel_without_an_axis_of_time_shows_nothing_that_is_over(self):
        for where, panel in self.panels():
            for target in panel["targets"]:
                self.assertEqual(target.get("instant", False), panel["type"] in {"stat", "gauge", "table"}, where)

    def test_panels_fill_their_rows_and_do_not_overlap(self):
        for name, board in self.boards.items():
            taken = set()
            for panel in board["panels"]:
                at = panel["gridPos"]
                cells = {(x, y) for x in range(at["x"], at["x"] + at["w"]) for y in range(at["y"], at["y"] + at["h"])}
                self.assertFalse(cells & taken, f"{name}: {panel['title']}")
                taken |= cells
            height = 1 + max(y for _, y in taken)
            self.assertEqual(len(taken), 24 * height, f"{name} has gaps")

    def test_prometheus_can_read_every_query(self):
        rules = [{"record": f"query:{i}", "expr": query.text} for i, query in enumerate(self.queries)]
        with tempfile.NamedTemporaryFile("w", suffix=".yaml") as file:
            yaml.safe_dump({"groups": [{"name": "queries", "rules": rules}]}, file)
            file.flush()
            done = promtool("check", "rules", "--lint=none", file.name)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_only_metrics_that_there_are_are_used_and_counters_as_rates(self):
        for query in self.queries:
            with self.subTest(query=query):
                names = catalogue.names_in(query.text)
                self.assertTrue(names)
                for name in names:
                    self.assertIn(name, catalogue.metrics())
                    if catalogue.metrics()[name].is_counter and "without metrics" not in query.where:  # That panel counts series.
                        self.assertRegex(query.text, rf"\b(rate|increase)\({name}\{{[^}}]*\}}\[\w+\]\)")

    def test_windows_follow_the_scrape_interval_or_the_time_shown(self):
        for where, panel in self.panels():
            for target in panel["targets"]:
                self.assertLessEqual(set(re.findall(r"\[([^\]]*)\]", target["expr"])), {"$__rate_interval", "$__range"}, where)

    def test_every_metric_is_narrowed_by_the_menus(self):
        for name, board in self.boards.items():
            menus = {menu["name"] for menu in board["templating"]["list"][1:]}
            for panel in panels.panels_of(board):
                for target in panel["targets"]:
                    for metric in catalogue.names_in(target["expr"]):
                        if metric == "ALERTS":
                            continue  # has no labels of a scrape
                        chosen = menus & ({"job", "instance"} | set(catalogue.metrics()[metric].labels))
                        selector = re.search(rf"{metric}\{{([^}}]*)\}}", target["expr"]).group(1)
                        self.assertEqual({m for m in menus if f'{m}=~"${m}"' in selector}, chosen, f"{name}: {target['expr']}")

    def test_no_panel_has_a_line_for_each_worker_of_a_large_cluster(self):
        for where, panel in self.panels():
            for target in panel["targets"]:
                if MANY & set(re.findall(r"\{\{(\w+)\}\}", target["legendFormat"])) and panel["type"] != "table":
                    self.assertRegex(target["expr"], r"^(topk|bottomk)\((\d|[1-4]\d|50), ", where)


if __name__ == "__main__":
    unittest.main()
