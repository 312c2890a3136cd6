# SPDX-License-Identifier: Apache-2.0
"""Every alert fires when its fault is really there, and none where all is well."""
import concurrent.futures
import time
import unittest

from faults import FAULTS, NOT_LIVE, SLOWLY
from gg_daemons import wait_for
from scraper import POLL, Prometheus
from sites import paced, submit, wait_for_steps
from test_rules import rules

# Half an hour and two hours are long also where a minute lasts a second.
LIMITS = {"GossipGradQueueWaitLong": 5, "GossipGradCheckpointTooOld": 10}
AT_ONCE = 5  # clusters


def full_names(alerts):
    return {"GossipGrad" + alert for alert in alerts}


class Alerts(unittest.TestCase):
    maxDiff = None

    def test_there_is_a_fault_for_each(self):
        self.assertEqual({rule["alert"] for rule in rules() if "alert" in rule},
                         full_names(NOT_LIVE).union(*(full_names(fault.alerts) for fault in FAULTS.values())))

    def inflict(self, prometheus, name):
        fault = FAULTS[name]
        missing = full_names(fault.alerts)

        def all_fired():
            missing.difference_update(prometheus.fired().get(name, ()))
            if missing and fault.lasts:
                fault.happen(site)
            return not missing
        with fault.site() as site:
            # Only the coordinator is scraped, unless the fault is that a target is missing.
            prometheus.watch({name: site}, workers=None if "TargetMissing" in fault.alerts else 0)
            began = time.monotonic()
            fault.happen(site)
            wait_for(all_fired, missing, every=POLL)
            print(f"{name}: {', '.join(sorted(fault.alerts))} after {time.monotonic() - began:.0f} s", flush=True)
            for alert in prometheus.get("alerts")["alerts"]:
                for text in alert["annotations"].values():
                    self.assertNotRegex(text, "<no value>|<error|%!", alert)

    def test_each_fires_for_its_fault(self):
        with Prometheus(LIMITS) as prometheus, concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
            outcomes = {name: pool.submit(self.inflict, prometheus, name) for name in FAULTS}
        for name, outcome in outcomes.items():
            with self.subTest(name):
                outcome.result()

    def test_none_fires_where_all_is_well(self):
        with Prometheus(LIMITS) as prometheus, paced(2, points=SLOWLY) as site:
            submit(site, "well", 2)
            submit(site, "suspended", 2, "workers.dedicated=true")
            wait_for_steps(site.workers, 0)  # the start takes real seconds, which would be minutes of waiting to Prometheus
            prometheus.watch({"well": site}, workers=1)
            wait_for_steps(site.workers, 520)  # longer than any alert looks back and waits
            self.assertEqual(prometheus.fired(), {})


if __name__ == "__main__":
    unittest.main()
