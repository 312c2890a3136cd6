# SPDX-License-Identifier: Apache-2.0
"""Small clusters for Prometheus to look at, whose workers take their time so that many fit onto one machine."""
import pathlib
import subprocess
import tempfile

from gg_cluster import BIN, SYNTHETIC
from gg_daemons import Daemons, Page, wait_for
from scraper import POLL

PACE = "step=sleep(20)"  # --fail-points of every worker
LONG_LEASE = ("--lease-seconds", "600")  # a worker is lost when a test kills it, not when the machine is busy
ODD_WORKER = BIN.resolve().parent / "tests/gg_worker_odd"  # odd_worker.cc

# gg-worker whose device cuda computes on the processor, and what tells it of a GPU (tests/support/nvml_on_host.h).
GPU_WORKER = BIN.resolve().parent / "tests/gg_worker_cuda_on_host"
GPU_DRIVER = BIN.resolve().parent / "tests/nvidia"
HAS_GPU = GPU_WORKER.exists()
if not HAS_GPU:
    print(f"skipped: metrics of GPUs: there is no {GPU_WORKER.name}, since this build has no device for them", flush=True)


def submit(site, name, workers, *settings, may_fail=False):
    """A job that trains for far longer than any test waits. `settings`: PATH=VALUE."""
    file = pathlib.Path(site.folder.name, name + ".yaml")
    file.write_text(SYNTHETIC.format(name=name, samples=2000, epochs=100000))
    sets = [f"workers.min={workers}", f"workers.max={workers}", *settings]
    return site.ggctl("submit", "-f", file, *(word for one in sets for word in ("--set", one)), check=not may_fail)


def wait_for_steps(addresses, steps):
    def done(page):
        return page.has("gossipgrad_steps_total") and page.total("gossipgrad_steps_total") > steps
    for address in addresses:
        wait_for(lambda at=address: done(Page(at)), f"{steps} steps", every=POLL)


def paced(workers, *coordinator_flags, points=None):
    """`points`: fail points of single workers, by number, in the place of PACE."""
    return Daemons(workers, *LONG_LEASE, *coordinator_flags, worker_flags=[["--fail-points", (points or {}).get(i, PACE)] for i in range(workers)])


class Odd(Daemons):
    """Two workers of another release than the coordinator's, with RDMA cards between which nothing passes."""

    def __init__(self):
        super().__init__(2, *LONG_LEASE, worker_flags=[["--fail-points", PACE, "--rdma", "rxe0", "--rdma-polling", "events"]] * 2)

    def spawn_daemon(self, program, name, *flags, cwd=None):
        return super().spawn_daemon(ODD_WORKER if program == "gg-worker" else program, name, *flags, cwd=cwd)


class OnGpu(Daemons):
    """The first worker computes on a GPU, which is as `gpu` says."""

    def __init__(self, *arguments, gpu="", **options):
        self.gpu = gpu
        super().__init__(*arguments, *LONG_LEASE, **options)

    def spawn_daemon(self, program, name, *flags, cwd=None):
        if name == "w0" and HAS_GPU:
            self.environment |= {"LD_LIBRARY_PATH": str(GPU_DRIVER), "GG_GPU_ON_HOST": self.gpu}
            program, flags = GPU_WORKER, (*flags, "--device", "cuda")
        return super().spawn_daemon(program, name, *flags, cwd=cwd)


class Secured(OnGpu):
    """Connections are encrypted; the certificates are valid for so many hours."""

    def __init__(self, workers, *coordinator_flags, hours=8760):
        self.authority = tempfile.TemporaryDirectory(prefix="gg-authority-")
        self._certs("init", self.authority.name)
        of = {role: self._certs("issue", self.authority.name, "--role", role, "--name", role, "--valid", f"{hours}h")
              for role in ("coordinator", "worker", "admin")}
        super().__init__(workers, "--tls", of["coordinator"], *coordinator_flags,
                         worker_flags=[["--tls", of["worker"], "--fail-points", PACE]] * workers)
        self.environment["GGCTL_TLS"] = of["admin"]

    def __exit__(self, *exception):
        super().__exit__(*exception)
        self.authority.cleanup()

    @staticmethod
    def _certs(*arguments):
        return subprocess.run([str(BIN / "ggctl"), "certs", *arguments], capture_output=True, text=True, timeout=60, check=True).stdout.strip()
