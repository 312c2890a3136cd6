# SPDX-License-Identifier: Apache-2.0
"""Installs the libraries that only a few long tests need, where the other tests' frameworks do not find them."""

import fcntl
import os
import subprocess
import sys

from script_cluster import ROOT


def install(name):
    """Installs scripts/requirements/NAME.txt, and returns the variables with which a program finds it."""
    wanted = ROOT / f"scripts/requirements/{name}.txt"
    installed = ROOT / f"build/{name}-tools/site-packages/installed.txt"  # dill knows libraries by that name.
    with open(ROOT / f"build/{name}-tools.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not installed.exists() or installed.read_text() != wanted.read_text():
            pip = [f"{sys.base_prefix}/bin/python3", "-m", "pip", "--python", sys.executable, "install", "--upgrade"]
            options = ["--no-deps", "--no-compile", "--target", installed.parent]
            subprocess.run([*pip, *options, "-r", wanted], check=True, timeout=1200)
            installed.write_text(wanted.read_text())
    return {"PYTHONPATH": f"{os.environ['PYTHONPATH']}:{installed.parent}", "HF_HUB_OFFLINE": "1", "TEST_PLAIN": "1"}
