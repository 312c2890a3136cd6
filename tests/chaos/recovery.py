# SPDX-License-Identifier: Apache-2.0
"""How soon after a kill each of the others has completed its first step in the view without the worker that is gone, from the workers' logs.

Methods with partners train on meanwhile. Kills with another fault before that moment do not count: they would measure that one.
"""
import re

import logs


def seconds_after_kills(daemons, records_of, strikes, events):
    found = []
    for index, strike in enumerate(strikes):
        if strike.kind != "kill" or any(before.ended > strike.began for before in strikes[:index]):
            continue
        killed = next(daemon.dismissed_at for daemon in daemons
                      if daemon.name == strike.whom and (daemon.dismissed_at or 0) >= strike.began)
        until = strikes[index + 1].began if index + 1 < len(strikes) else float("inf")
        view = _view_without(strike.whom, killed, events)
        stepped = [_first_step_in(view, records) for name, records in records_of.items() if view and name != strike.whom]
        found += [moment - killed for moment in stepped if moment and moment < until]
    return found


def _view_without(worker, killed, events):
    """Number of the view in which the others go on; None when the job did not have to."""
    for event in events:
        if event["reason"] == "WorkerLost" and event["worker"] == worker and logs.moment(event["time"]) >= killed:
            number = re.search(r"as view (\d+)", event["message"])
            return number and number[1]
    return None


def _first_step_in(view, records):
    return next((logs.moment(record["time"]) for record in records if record["message"] == "first step done" and record["view"] == view), None)
