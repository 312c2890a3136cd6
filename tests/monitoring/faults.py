# SPDX-License-Identifier: Apache-2.0
"""Faults that are really done to small clusters, and the alerts that they must cause."""
import pathlib
import random
import signal
import time
import typing

from sites import HAS_GPU, PACE, Odd, OnGpu, Secured, paced, submit, wait_for_steps

SLOWLY = dict.fromkeys(range(2), "step=sleep(100)")  # so long that the speed of the machine is little of a step
# With the hidden layer frozen no unit can die, and Adam's steps are as long as the rate whatever the gradient. So weights, gradients and the
# distance of the replicas grow as the rate does, tenfold in each epoch of 40 steps, for some fourteen epochs until the weights count as exploded.
GROWING_RATE = ("optimizer.rate_factors.fc1*=0", "model.loss=mean-squared-error", "optimizer.name=adam", "data.train_samples=1280",
                "train.epochs=30", "learning_rate.base=1e-6", "learning_rate.policy=exponential", "learning_rate.gamma=10")


def kill_coordinator(site):
    site.process_of["c"].kill()


def submit_another(site):
    """Each submit is a write to the store, refused or not. Where there is no worker the job also waits for ever."""
    submit(site, f"waits-{time.monotonic_ns()}", 1, may_fail=True)


def train(*settings):
    return lambda site: submit(site, "ill", len(site.workers), *settings)


def train_with_checkpoints(site):
    submit(site, "ill", 1, f"checkpoint.folder={pathlib.Path(site.folder.name, 'checkpoints')}", "checkpoint.every_steps=40")


def upload_a_megabyte(site):
    project = site.directory / "project"
    project.mkdir()
    (project / "data").write_bytes(random.Random(0).randbytes(1_000_000))
    site.ggctl("submit", "--name", "large", "--upload", project, "--", "true")


def hang(site):
    submit(site, "ill", 2)
    wait_for_steps(site.workers, 5)
    site.process_of["w1"].send_signal(signal.SIGSTOP)


def die_one_after_the_other(site):
    """Another takes the place of each but the last."""
    submit(site, "ill", 2)
    for victim in range(1, 6):
        wait_for_steps([site.workers[0], site.workers[victim]], 5)
        site.process_of[f"w{victim}"].kill()
        if victim < 5:
            site.start_worker("--fail-points", PACE)


class Fault(typing.NamedTuple):
    site: typing.Callable
    happen: typing.Callable  # is called with the site when Prometheus knows it
    alerts: set  # without "GossipGrad"
    lasts: bool = False  # `happen` is called again and again while the alerts are waited for


# Those that take longest come first.
FAULTS = {
    "high-rate": Fault(lambda: paced(2, points=SLOWLY), train(*GROWING_RATE), {"LossDiverging", "GradNormExploding", "ConsensusDistanceGrowing"}),
    "odd-workers": Fault(Odd, train(), {"VersionSkew", "TransportFellBack", "RdmaErrors"}),
    "no-coordinator": Fault(lambda: paced(1), kill_coordinator, {"CoordinatorDown", "WorkerDisconnected", "TargetMissing"}),
    "slow-store": Fault(lambda: paced(0, "--fail-points", "store.commit=sleep(700)"), submit_another, {"StoreSlow", "QueueWaitLong"},
                        lasts=True),
    "full-store": Fault(lambda: paced(0, "--fail-points", "store.commit=2*off->return(resource_exhausted)"), submit_another,
                        {"StoreFailing"}, lasts=True),
    "many-files": Fault(lambda: paced(0, "--files-gib", "0.001"), upload_a_megabyte, {"FilesNearFull"}),
    "old-certificate": Fault(lambda: Secured(0, hours=24), lambda site: None, {"CertificateExpiringSoon"}),
    # Nobody waits for anybody with ad-psgd, so that what the slow one sends is old.
    "slow-worker": Fault(lambda: paced(3, points={0: "step=sleep(300)"}), train("exchange.algorithm=ad-psgd", "data.exchange=none"),
                         {"Straggler", "StalenessHigh"}),
    # A wait of the usual deadline would be as long as the window of the rule.
    "damaged-messages": Fault(lambda: paced(2, points={0: PACE + ";message.check=40%return"}),
                              train("exchange.deadline_seconds=0.2", "data.exchange=none"), {"ExchangeFailures"}),
    "infinite-loss": Fault(lambda: paced(1), train("model.loss=mean-squared-error", "learning_rate.base=100"), {"LossNonFinite", "JobFailed"}),
    "full-disk": Fault(lambda: paced(1, points={0: PACE + ";file.write=4*off->return(resource_exhausted)"}), train_with_checkpoints,
                       {"CheckpointsFailing", "CheckpointTooOld"}),
    "slow-data": Fault(lambda: paced(1, points={0: PACE + ";batch=sleep(100)"}), train(), {"DataStarved"}),
    "hanging-worker": Fault(lambda: paced(2), hang, {"HeartbeatsLate", "JobStalled", "TargetMissing"}),
    "dying-workers": Fault(lambda: paced(2), die_one_after_the_other, {"WorkersFlapping", "WorkersBelowMinimum"}),
}
NOT_LIVE = set()

ON_GPU = {"idle-gpu": Fault(lambda: OnGpu(1, gpu="idle,full", worker_flags=[["--fail-points", PACE]]), train(), {"GpuIdleWhileRunning", "GpuMemoryNearFull"})}
if HAS_GPU:
    FAULTS |= ON_GPU
else:
    NOT_LIVE.update(*(fault.alerts for fault in ON_GPU.values()))
