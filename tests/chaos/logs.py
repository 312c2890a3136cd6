# SPDX-License-Identifier: Apache-2.0
"""The daemons' logs as records."""
import datetime
import json
import re


def records(log):
    found = []
    for line in log.read_text(errors="replace").splitlines():
        try:
            found.append(json.loads(line))
        except ValueError:
            continue  # the last line of one that was killed
    return found


def joined(events):
    """Names of the workers that joined a job. An event that is about several has them in its message only."""
    return {name for event in events if event["reason"] == "WorkerJoined" for name in re.findall(r"worker (\S+) \(host", event["message"])}


def moment(text):
    """A record's time, as of time.time()."""
    return datetime.datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp()
