# SPDX-License-Identifier: Apache-2.0
"""Times the two lists of jobs on a coordinator that has many finished ones."""

import contextlib
import http.client
import json
import statistics

from harness.cluster import Broken
from lifecycle import built_in_job
from testbed import TIMEOUT_SECONDS, Testbed, Timings, seconds_of

WORKERS = 4
MAX_UNFINISHED = 50
REPEATS = 5


def _finish_jobs(testbed: Testbed, count: int) -> None:
    """Trains jobs of one step. Cancelled ones would be cheaper, but only 200 jobs that never ran are kept."""
    for number in range(WORKERS):
        testbed.add_worker(f"worker-{number}", log_level="info")
    file = built_in_job(testbed, width=8)
    cheap = ("--no-keep", "--deterministic", "--set", "train.max_steps=1", "--set", "data.train_samples=256")
    for first in range(0, count, MAX_UNFINISHED):
        names = [f"job-{number}" for number in range(first, min(count, first + MAX_UNFINISHED))]
        for name in names:
            testbed.ggctl("submit", "-f", file, "--name", name, *cheap)
        for name in names[-WORKERS:]:
            testbed.ggctl("wait", name)


def _page_list(testbed: Testbed) -> bytes:
    """Fetches the document from which the page draws its list."""
    address = testbed.addresses(testbed.coordinator_name)["http"]
    with contextlib.closing(http.client.HTTPConnection(address, timeout=TIMEOUT_SECONDS)) as connection:
        connection.request("GET", "/api/v1/jobs?brief=1")
        response = connection.getresponse()
        if response.status != http.HTTPStatus.OK:
            raise Broken(f"the page's list has the status {response.status}: {response.read()!r}")
        return response.read()


def measure(testbed: Testbed, jobs: int) -> Timings:
    _finish_jobs(testbed, jobs)
    states = [job["status"]["state"] for job in json.loads(_page_list(testbed))["items"]]
    if states != ["Succeeded"] * jobs:
        raise Broken(f"of {jobs} jobs, {len(states)} are listed and {states.count('Succeeded')} have succeeded")
    lists = {"`ggctl get jobs`": lambda: testbed.ggctl("get", "jobs"), "The page's list": lambda: _page_list(testbed)}
    return {name: statistics.median(seconds_of(fetch) for _ in range(REPEATS)) for name, fetch in lists.items()}
