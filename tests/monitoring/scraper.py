# SPDX-License-Identifier: Apache-2.0
"""A real Prometheus with the project's own configuration, for which a minute lasts a second, and an hour half a minute."""
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import time
import urllib.error
import urllib.parse
import urllib.request

import yaml

from gg_cluster import PATIENCE, SOURCE
from gg_daemons import wait_for

MONITORING = SOURCE / "deploy/monitoring"
TOOLS = pathlib.Path(os.environ.get("GG_PROMETHEUS_DIR", "/usr/bin"))
POLL = 0.5  # seconds between two questions; it has news once a second
SECONDS = {"m": 1, "h": 30, "d": 720}
# It counts events that take as long as the machine needs, and does not wait: its window stays as it is.
IN_REAL_TIME = "GossipGradWorkersFlapping"
LIMIT = re.compile(r"(?<=[<>] )[\d.]+$")


def in_seconds(rules, limits):
    """Rules with shorter windows and less patience; `limits` takes the place of some alerts' own, for those that are times."""
    rules = yaml.safe_load(rules)
    for rule in (rule for group in rules["groups"] for rule in group["rules"] if rule.get("alert") != IN_REAL_TIME):
        for key in {"expr", "for"} & rule.keys():
            rule[key] = re.sub(r"(?:^|(?<=\[)|(?<=offset ))(\d+)([mhd])\b", lambda m: f"{int(m[1]) * SECONDS[m[2]]}s", rule[key])
        if rule.get("alert") in limits:
            rule["expr"], found = LIMIT.subn(str(limits[rule["alert"]]), rule["expr"])
            assert found == 1, rule
    return yaml.safe_dump(rules)


class Prometheus:
    """Use as a context; nothing is left behind."""

    def __init__(self, limits):
        self.folder = tempfile.TemporaryDirectory(prefix="gg-prometheus-")
        self.home = pathlib.Path(self.folder.name)
        self.sites, self.sites_lock = {}, threading.Lock()
        self.scraped_workers = {}  # addresses by the name of their site
        config = yaml.safe_load((MONITORING / "prometheus.yml").read_text())
        config["global"] = {"scrape_interval": "1s", "scrape_timeout": "1s", "evaluation_interval": "1s"}
        (self.home / "prometheus.yml").write_text(yaml.safe_dump(config))
        (self.home / "rules").mkdir()
        for rules in (MONITORING / "rules").glob("*.yaml"):
            (self.home / "rules" / rules.name).write_text(in_seconds(rules.read_text(), limits))
        (self.home / "targets").mkdir()
        self._write_targets()

    def __enter__(self):
        self.log = open(self.home / "log", "w+", encoding="utf-8")
        self.process = subprocess.Popen(
            [TOOLS / "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data", "--web.listen-address=127.0.0.1:0",
             "--query.lookback-delta=10s"], cwd=self.home, stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log)
        try:
            self.address = wait_for(self._listens, "Prometheus to listen")
            wait_for(lambda: "Server is ready" in self._logged(), "Prometheus to be ready")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.process.send_signal(signal.SIGKILL)
        self.process.wait()
        self.log.close()
        shutil.rmtree(self.folder.name, ignore_errors=True)
        self.folder.cleanup()

    def _logged(self):
        return (self.home / "log").read_text()

    def _listens(self):
        if self.process.poll() is not None:
            raise AssertionError(f"Prometheus has ended:\n{self._logged()}")
        found = re.search(r'msg="Listening on" address=(\S+)', self._logged())
        return found and found.group(1)

    def watch(self, sites, workers=None):
        """Scrapes clusters of gg_daemons.py from now on; their series have their names as `cluster`. Returns when each daemon was reached.

        Only the first `workers` workers of each are scraped; None means all.
        """
        with self.sites_lock:
            self.sites |= sites
            self.scraped_workers |= {name: site.workers[:workers] for name, site in sites.items()}
            self._write_targets()
        daemons = sum(1 + len(self.scraped_workers[name]) for name in sites)
        wait_for(lambda: len(self.ask(f'up{{cluster=~"{"|".join(sites)}"}} == 1')) == daemons, "Prometheus to reach all daemons", every=POLL)

    def _write_targets(self):
        def write(file, addresses):
            groups = [{"targets": addresses(name), "labels": {"cluster": name}} for name in self.sites]
            new = self.home / "targets" / (file + ".new")
            new.write_text(yaml.safe_dump(groups))
            new.rename(self.home / "targets" / file)
        write("coordinator.yaml", lambda name: [self.sites[name].coordinator])
        write("workers.yaml", self.scraped_workers.get)

    def get(self, path, **arguments):
        """`data` of an answer of Prometheus' HTTP API."""
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        url = f"http://{self.address}/api/v1/{path}?{urllib.parse.urlencode(arguments)}"
        try:
            with opener.open(url, timeout=30 * PATIENCE) as reply:
                return json.load(reply)["data"]
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{arguments}: {error.read().decode()}") from None

    def ask(self, query):
        """(labels, value) of each series now."""
        return [(one["metric"], float(one["value"][1])) for one in self.get("query", query=query)["result"]]

    def course(self, query, seconds, step):
        """(labels, values) of each series over the last seconds."""
        now = time.time()
        data = self.get("query_range", query=query, start=now - seconds, end=now, step=step)
        return [(one["metric"], [float(value) for _, value in one["values"]]) for one in data["result"]]

    def fired(self):
        """cluster -> names of the alerts that fired at any time."""
        found = {}
        for labels, _ in self.ask('count by (cluster, alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))'):
            found.setdefault(labels.get("cluster"), set()).add(labels["alertname"])
        return found
