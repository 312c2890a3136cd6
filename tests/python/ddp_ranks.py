# SPDX-License-Identifier: Apache-2.0
"""Runs the ranks of a DDP program without daemons. In a job, each machine has a worker that only takes notes."""

import contextlib
import os
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

from script_cluster import reserve_port

from gossipgrad._protocol.link import SocketLink
from gossipgrad._protocol.messages import VERSION


def _serve(connection, hello):
    requests = []
    link = SocketLink(connection)
    with contextlib.suppress(SystemExit):
        link.send({"op": "hello", "version": VERSION, "ddp": True, **hello})
        while True:
            requests.append(link.receive().keys)
            assert requests[-1].pop("version") == VERSION
            link.send({"op": "ok", "rank": 0})
    return requests


def run_ranks(command, directories, processes=1, code=0, hello=None, host="127.0.0.1", **variables):
    """Runs a machine in each directory, as a job if there is a `hello`. Returns the requests of each machine."""
    port = reserve_port()
    size = len(directories) * processes
    common = {"GOSSIPGRAD_DDP": "auto", "GLOO_SOCKET_IFNAME": "lo", "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": port}
    common |= {"WORLD_SIZE": size, "ROLE_WORLD_SIZE": size, "LOCAL_WORLD_SIZE": processes, "TORCHELASTIC_RUN_ID": "j"}
    children = []
    served = []
    with ThreadPoolExecutor(size) as threads, contextlib.ExitStack() as stack:
        for machine, directory in enumerate(directories):
            directory.mkdir(exist_ok=True)
            ours, theirs = socket.socketpair()
            stack.enter_context(theirs)
            served.append(threads.submit(_serve, ours, hello or {}))
            job = {
                "GOSSIPGRAD_DDP_JOB": 1,
                "GOSSIPGRAD_FD": theirs.fileno(),
                "GOSSIPGRAD_LINK": f"::{os.fstat(theirs.fileno()).st_ino}",
                "GOSSIPGRAD_WORLD": f"{len(directories)} {machine} {processes} {size} {host} {port}",
            }
            for local in range(processes):
                own = {"RANK": machine * processes + local, "LOCAL_RANK": local, "GROUP_RANK": machine}
                added = common | own | ({} if hello is None else job) | variables
                environment = os.environ | {name: str(value) for name, value in added.items()}
                children.append(subprocess.Popen(command, cwd=directory, env=environment, pass_fds=[theirs.fileno()]))
                stack.enter_context(children[-1])
                stack.callback(children[-1].kill)
        for child in children[-1:] if code == 1 else children:  # The others may wait for a rank that has failed.
            assert child.wait(180) == code
    return [each.result() for each in served]
