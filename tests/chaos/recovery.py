# SPDX-License-Identifier: Apache-2.0
"""How soon after a kill each of the others has completed its first step in a view without the worker that is gone, from the workers' logs.

Methods with partners train on meanwhile. What other faults add to that time counts: leaving such readings out would leave out the long ones.
"""
import re

import logs


def seconds_after_kills(daemons, records_of, strikes, events):
    found = []
    for strike in strikes:
        if strike.kind != "kill":
            continue
        killed = next(daemon.dismissed_at for daemon in daemons
                      if daemon.name == strike.whom and (daemon.dismissed_at or 0) >= strike.began)
        view = _view_without(strike.whom, killed, events)
        stepped = [_first_step_from(int(view), killed, records) for name, records in records_of.items() if view and name != strike.whom]
        found += [moment - killed for moment in stepped if moment]
    return found


def _view_without(worker, killed, events):
    """Number of the view in which the others go on; None when the job did not have to."""
    for event in events:
        if event["reason"] == "WorkerLost" and event["worker"] == worker and logs.moment(event["time"]) >= killed:
            number = re.search(r"as view (\d+)", event["message"])
            return number and number[1]
    return None


def _first_step_from(view, killed, records):
    """None for a worker that got the job after the kill."""
    for record in records:
        if record["message"] == "job assigned" and logs.moment(record["time"]) > killed:
            break
        if record["message"] == "first step done" and int(record["view"]) >= view:
            return logs.moment(record["time"])
    return None
