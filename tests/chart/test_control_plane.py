# SPDX-License-Identifier: Apache-2.0
"""The kubelet of these tests bears a busy machine, and others of its kind."""
import threading
from unittest import mock

from control_plane import ApiError, Kubelet
from processes import PATIENCE


def test_the_kubelet_goes_on_after_an_error_of_the_api_server(tmp_path):
    asked = threading.Semaphore(0)

    def refuse(path):
        asked.release()
        raise ApiError(f"GET {path}: 429")
    with Kubelet(mock.Mock(list=refuse), tmp_path):
        assert asked.acquire(timeout=PATIENCE) and asked.acquire(timeout=PATIENCE)


def test_two_kubelets_have_addresses_of_their_own(tmp_path):
    plane = mock.Mock(list=lambda path: [])
    with Kubelet(plane, tmp_path) as one, Kubelet(plane, tmp_path) as other:
        assert one.network != other.network
