# SPDX-License-Identifier: Apache-2.0
"""Saves most of the time that the tests' hundreds of processes would spend on loading and unloading torch."""

import atexit
import gc
import os
import sys

if "TEST_FORK_SERVERS" in os.environ and not os.environ.get("TEST_PLAIN") and not hasattr(sys, "is_forked"):
    import fork_client

    fork_client.run_in_server(os.environ["TEST_FORK_SERVERS"].split(os.pathsep))

gc.set_threshold(200_000)

if "MOCK_CUDA_BUILD" in os.environ:
    import mock_cuda  # noqa: F401
elif "TEST_DEVICE" not in os.environ:
    sys.modules["triton"] = None  # as with torch's CPU wheel
    atexit.register(gc.freeze)

if "TEST_FAULT" in os.environ and {"GOSSIPGRAD_DDP", "GOSSIPGRAD_LINK"} & os.environ.keys():
    import faults  # noqa: F401
