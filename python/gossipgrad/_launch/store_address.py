# SPDX-License-Identifier: Apache-2.0
"""Makes torch's store listen only at the address that the worker has given to its script.

The store authenticates nobody, and torch binds it to all interfaces, also to a rented machine's public one.
"""

from __future__ import annotations

import contextlib
import ipaddress
import os
import socket
from typing import Any

from .._base.imports import after_import

# These make the store of init_process_group(), and that of a launcher in a job's command.
_MODULES = ("torch.distributed.rendezvous", "torch.distributed.elastic.rendezvous.static_tcp_rendezvous")
_FIRST_ARGUMENTS = ("host_name", "port", "world_size", "is_master")


def confine() -> None:
    """Call it in a process that a worker has started, before it makes a process group."""
    try:
        address = ipaddress.ip_address(os.environ.get("MASTER_ADDR", ""))
    except ValueError:  # A name may stand for another address on the other machines.
        return
    family = socket.AF_INET6 if address.version == 6 else socket.AF_INET

    def replace_class(module: Any) -> None:
        store_class = module.TCPStore

        def make_store(*args: Any, **kwargs: Any) -> Any:
            given = {**dict(zip(_FIRST_ARGUMENTS, args)), **kwargs}
            if given.get("is_master") and given["host_name"] == str(address) and not given.get("master_listen_fd"):
                # If it fails, this process serves the port already, or the address is that of a NAT.
                with contextlib.suppress(OSError):
                    listener = socket.create_server((str(address), given["port"]), family=family)
                    kwargs["master_listen_fd"] = listener.detach()
            try:
                return store_class(*args, **kwargs)
            except NotImplementedError:  # In older releases of torch, only the server without libuv takes a socket.
                return store_class(*args, **{**kwargs, "use_libuv": False})

        module.TCPStore = make_store

    for name in _MODULES:
        after_import(name, replace_class)
