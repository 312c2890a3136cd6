# SPDX-License-Identifier: Apache-2.0
"""Keeps the empty two-node cluster up for tests/node/enter, until the file `stop` appears in the user's home."""

import shlex
import time

from nodes import STATE, two_nodes
from user import User


def main() -> None:
    with two_nodes() as cluster:
        user = User(cluster)
        variables = user.env | {"ON_NODE_2": shlex.join(cluster.nodes[1].enter)}
        exports = [f"export {name}={shlex.quote(value)}\n" for name, value in variables.items()]
        (STATE / "environment").write_text("".join(exports))
        print("The cluster is up. Use: tests/node/enter [COMMAND]. Stop: tests/node/enter touch stop", flush=True)
        while not (user.home / "stop").exists():
            time.sleep(1)
        (STATE / "environment").unlink()


if __name__ == "__main__":
    main()
