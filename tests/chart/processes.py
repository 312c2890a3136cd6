# SPDX-License-Identifier: Apache-2.0
"""Containers as processes on this machine."""
import contextlib
import re
import socket
import urllib.error
import urllib.request

PATIENCE = 300  # seconds; on a busy machine


def free_ports(count):
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket()) for _ in range(count)]
        for one in sockets:
            one.bind(("127.0.0.1", 0))
        return [one.getsockname()[1] for one in sockets]


def arguments(container, places, variables):
    """As the kubelet would hand them over. `places`: what stands here for a path, an address or a name of the cluster."""
    anywhere = "|".join(map(re.escape, sorted(places, key=len, reverse=True)))
    for argument in container["args"]:
        argument = re.sub(anywhere, lambda match: places[match[0]], argument)
        yield re.sub(r"\$\((\w+)\)", lambda match: variables[match[1]], argument)


def says_yes(container, probe, host="127.0.0.1"):
    """Whether the container answers its probe."""
    get = container[probe]["httpGet"]
    port = next(port["containerPort"] for port in container["ports"] if port["name"] == get["port"])
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        return opener.open(f"http://{host}:{port}{get['path']}", timeout=10).status == 200
    except (urllib.error.URLError, ConnectionError, TimeoutError):
        return False
