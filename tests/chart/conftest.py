# SPDX-License-Identifier: Apache-2.0
"""The mark of the tests that start Kubernetes (control_plane.py), which are a long part of scripts/test."""

import pytest
from chart import TOOLS


def pytest_configure(config):
    config.addinivalue_line("markers", "control_plane: runs in `scripts/test control-plane`")


def pytest_runtest_setup(item):
    if item.get_closest_marker("control_plane") and not (TOOLS / "bin/kube-apiserver").exists():
        pytest.skip("no control plane of Kubernetes here: conda-forge has it, by micromamba")
