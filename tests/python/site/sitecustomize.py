# SPDX-License-Identifier: Apache-2.0
"""Saves a third of the time that each of the tests' hundreds of processes spends on loading and unloading torch."""

import atexit
import gc
import sys

sys.modules["triton"] = None  # as with torch's CPU wheel
gc.set_threshold(200_000)
atexit.register(gc.freeze)
