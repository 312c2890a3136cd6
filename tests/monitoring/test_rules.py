# SPDX-License-Identifier: Apache-2.0
"""Recording rules, alerts and runbooks, without any daemon."""
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

import yaml

from gg_cluster import BIN, SOURCE
from scraper import LIMIT, MONITORING, TOOLS

sys.path.append(str(MONITORING))
import catalogue  # noqa: E402


def rules():
    return [rule for path in sorted((MONITORING / "rules").glob("*.yaml"))
            for group in yaml.safe_load(path.read_text())["groups"] for rule in group["rules"]]


def promtool(*arguments):
    return subprocess.run([TOOLS / "promtool", *map(str, arguments)], capture_output=True, text=True, timeout=120, check=False)


def as_relayed(series):
    """Returns the input series of a rule test as the coordinator serves it."""
    name, = catalogue.names_in(series["series"])
    if catalogue.relayed(name) not in catalogue.metrics():
        return series
    return series | {"series": series["series"].replace(name, catalogue.relayed(name))}


class Rules(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.alerts = {rule["alert"]: rule for rule in rules() if "alert" in rule}
        self.recorded = {rule["record"] for rule in rules() if "record" in rule}
        self.runbooks = (SOURCE / "deploy/monitoring/runbooks.md").read_text()

    def assertSucceeds(self, done):
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_promtool_finds_nothing_to_complain_of(self):
        self.assertSucceeds(promtool("check", "rules", "--lint=all", "--lint-fatal", *(MONITORING / "rules").glob("*.yaml")))
        self.assertSucceeds(promtool("check", "config", MONITORING / "prometheus.yml"))

    def test_each_alert_fires_when_it_must_and_not_when_it_must_not(self):
        files = sorted((MONITORING / "tests").glob("*.yaml"))
        self.assertSucceeds(promtool("test", "rules", *files))
        expected = {name for path in files for name in re.findall(r'alertname="(\w+)"', path.read_text())}
        self.assertEqual(expected, set(self.alerts))

    def test_the_same_alerts_fire_from_relayed_series(self):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for path in (MONITORING / "tests").glob("*.yaml"):
            suite = yaml.safe_load(path.read_text())
            suite["rule_files"] = [str(path.parent / file) for file in suite["rule_files"]]
            # A worker without a connection relays nothing, and a replaced one does not change the coordinator's `instance`.
            suite["tests"] = [test for test in suite["tests"] if not re.search('coordinator_connected|instance="old"', str(test))]
            for test in suite["tests"]:
                test["input_series"] = list(map(as_relayed, test["input_series"]))
            (directory / path.name).write_text(yaml.safe_dump(suite))
        self.assertSucceeds(promtool("test", "rules", *directory.iterdir()))

    def test_each_metric_of_a_worker_has_its_relayed_twin(self):
        for rule in rules():
            names = catalogue.names_in(rule["expr"])
            for name in set(names) - {"gossipgrad_coordinator_connected"}:
                if catalogue.relayed(name) in catalogue.metrics():
                    self.assertEqual(names.count(catalogue.relayed(name)), names.count(name), rule)

    def test_only_metrics_that_there_are_are_used(self):
        for rule in rules():
            for name in catalogue.names_in(rule["expr"]):
                self.assertIn(name, catalogue.metrics(), rule)
            for name in re.findall(r"\w+:\w+:\w+", rule["expr"]):
                self.assertIn(name, self.recorded, rule)

    def test_an_alert_says_what_it_is_and_what_to_do(self):
        for name, alert in self.alerts.items():
            with self.subTest(alert=name):
                self.assertTrue(name.startswith("GossipGrad"))
                self.assertIn(alert["labels"]["severity"], ("info", "warning", "critical"))
                self.assertEqual(set(alert["annotations"]), {"summary", "description", "runbook_url"})
                self.assertEqual(alert["annotations"]["runbook_url"], f"deploy/monitoring/runbooks.md#{name.lower()}")
                self.assertIn(f"\n## {name}\n", self.runbooks)
        self.assertEqual(re.findall(r"^## (GossipGrad\w+)$", self.runbooks, re.MULTILINE), list(self.alerts))

    def test_the_limit_of_an_alert_is_its_last_number(self):
        """So that it can be changed, by hand or by a program, without understanding the expression."""
        for name, alert in self.alerts.items():
            if re.search(r"[<>] [\d.]+", alert["expr"]):
                self.assertRegex(alert["expr"], LIMIT, name)

    def test_runbooks_name_commands_that_there_are(self):
        known = subprocess.run([BIN / "ggctl", "--help"], capture_output=True, text=True, timeout=60, check=True).stdout
        for verb in set(re.findall(r"`ggctl ([a-z]+)", self.runbooks + "".join(map(str, self.alerts.values())))):
            self.assertRegex(known, rf"(?m)^ +{verb}\b")


class Minutes(unittest.TestCase):
    def test_rules_of_tests_are_those_of_users_with_less_patience(self):
        from scraper import in_seconds
        text = yaml.safe_dump({"groups": [{"name": "g", "rules": [
            {"alert": "A", "expr": "rate(x[5m]) - y offset 1h > 1800", "for": "10m"}, {"record": "a:b:rate5m", "expr": "last_over_time(z[1d])"}]}]})
        first, second = yaml.safe_load(in_seconds(text, {"A": 3}))["groups"][0]["rules"]
        self.assertEqual((first["expr"], first["for"]), ("rate(x[5s]) - y offset 30s > 3", "10s"))
        self.assertEqual(second, {"record": "a:b:rate5m", "expr": "last_over_time(z[720s])"})


if __name__ == "__main__":
    unittest.main()
