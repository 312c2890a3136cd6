# SPDX-License-Identifier: Apache-2.0
"""Times the steps of ggrun and its baselines on slow links, in network namespaces. It needs root.

The model's layers sleep in both passes, as if they waited for a GPU. All times are multiples of a step alone.
"""

import argparse
import contextlib
import importlib
import itertools
import json
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import torch
import torch.distributed as dist
from recipe import ACCUMULATED, EXACT_STEPS, LOCAL_PERIODS, MACHINES, POWER_SGD_RANKS, ROOT, ROWS, TIMES_FILE, WIDTH
from torch import Tensor, nn
from torch._C._distributed_c10d import GradBucket
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks, powerSGD_hook

from gossipgrad._ddp import hooks

sys.path += [str(ROOT / "tests/support"), str(ROOT / "bench/quality")]
net = importlib.import_module("harness.net")
models = importlib.import_module("models")

PADDING_SECONDS = 1.0
BUCKET_MB: Any = 0.4
BASELINE_STEPS = 3
GGRUN_STEPS = 36
PARAMETERS = sum(each.numel() for each in models.gpt.GPT(width=WIDTH).parameters())


def padded_model(seconds: float) -> Any:
    """Each layer sleeps in proportion to its weights, twice as long in the backward pass."""
    torch.manual_seed(1)
    model = models.gpt.GPT(width=WIDTH)

    def pad(layer: Any, _: object, output: Any) -> None:
        share = seconds * layer.weight.numel() / PARAMETERS
        time.sleep(share / 3)
        output.register_hook(lambda _: time.sleep(share * 2 / 3))

    for layer in model.modules():
        if isinstance(layer, nn.Linear):
            layer.register_forward_hook(pad)
    return model


def timed_steps(passes: int = 1, hook: Any = None, is_alone: bool = False) -> Iterator[float]:
    """Yields the seconds of each step, which is divided into so many passes. ggrun leaves a model with a hook alone."""
    model = padded_model(PADDING_SECONDS / passes)
    if not is_alone:
        model = nn.parallel.DistributedDataParallel(model, bucket_cap_mb=BUCKET_MB, init_sync=False)
        if hook:
            model.register_comm_hook(None, hook)
    optimizer = torch.optim.AdamW(model.parameters(), 1e-3, fused=True)
    seeds = itertools.count(dist.get_rank(), MACHINES)
    while True:
        begin = time.monotonic()
        optimizer.zero_grad()
        for left in reversed(range(passes)):
            with model.no_sync() if left and not is_alone else contextlib.nullcontext():
                model(models.gpt.draw(models.text()[0], max(1, ROWS // passes), next(seeds))).backward()
        nn.utils.clip_grad_norm_(model.parameters(), 1)
        optimizer.step()
        yield time.monotonic() - begin


def power_sgd(rank: int) -> Any:
    """Returns torch's hook at half the rank, which sends as much as that rank in float16.

    It takes one bucket at a time on a thread, because its own callbacks deadlock under gloo.
    """
    module: Any = powerSGD_hook
    state = module.PowerSGDState(None, rank // 2, start_powerSGD_iter=EXACT_STEPS)
    thread = ThreadPoolExecutor(1)

    def hook(_: object, bucket: GradBucket) -> torch.futures.Future[Tensor]:
        result = torch.futures.Future[Tensor]()
        thread.submit(lambda: result.set_result(module.powerSGD_hook(state, bucket).wait()))
        return result

    return hook


@contextlib.contextmanager
def shaped(bits: int, step_seconds: float) -> Iterator[None]:
    bucket = ["rate", f"{bits * PARAMETERS / step_seconds:.0f}bit", "burst", str(3000 * max(1, bits // 8))]
    subprocess.run(["tc", "qdisc", "replace", "dev", "eth0", "root", "tbf", *bucket, "latency", "300ms"], check=True)
    dist.barrier()
    yield
    dist.barrier()
    subprocess.run(["tc", "qdisc", "del", "dev", "eth0", "root"], check=True)


def time_link(bits: int, passes: int) -> dict[str, float]:
    medians = [statistics.median(itertools.islice(timed_steps(passes, is_alone=True), 1, 1 + BASELINE_STEPS))]
    dist.broadcast_object_list(medians)
    (alone,) = medians
    found = {}
    baselines = {"DDP": default_hooks.allreduce_hook, "fp16": default_hooks.fp16_compress_hook}
    for name, hook in (baselines | {f"PowerSGD {rank}": power_sgd(rank) for rank in POWER_SGD_RANKS}).items():
        steps = timed_steps(passes, hook)
        list(itertools.islice(steps, EXACT_STEPS))
        with shaped(bits, alone):
            found[name] = statistics.median(itertools.islice(steps, BASELINE_STEPS)) / alone
    with shaped(bits, alone):
        begin = time.monotonic()
        dist.all_reduce(torch.zeros(PARAMETERS, dtype=torch.int8))
        found["int8 mean"] = (time.monotonic() - begin) / alone
        training: Any = hooks._hooks._training
        ours = [(each / alone, training._tuner.bits) for each in itertools.islice(timed_steps(passes), GGRUN_STEPS)]
    settled, widths = zip(*ours[GGRUN_STEPS // 2 :], strict=True)
    found["ggrun"] = statistics.median(settled)
    found["ggrun's bits"] = statistics.mode(widths)
    found["ggrun's start"] = sum(each for each, _ in ours) - GGRUN_STEPS * found["ggrun"]
    return found


def run_rank(links: list[int]) -> None:
    dist.init_process_group("gloo")
    results = json.loads(TIMES_FILE.read_text()) if TIMES_FILE.exists() else {}
    for bits, passes in [(bits, 1) for bits in links] + [(4, ACCUMULATED)] * (4 in links):
        found = time_link(bits, passes)
        results.setdefault(str(passes), {})[str(bits)] = found
        if dist.get_rank() == 0:
            print(f"{bits} bits, {passes} passes:", *(f"{key} {each:.2f}," for key, each in found.items()), flush=True)
            TIMES_FILE.parent.mkdir(parents=True, exist_ok=True)
            TIMES_FILE.write_text(json.dumps(results, indent=1))
    dist.destroy_process_group()


def launch() -> int:
    if reason := net.why_not():
        sys.exit(reason)
    names = [f"m{index}" for index in range(MACHINES)]
    with net.Network(*names) as network:
        environment = os.environ | {"MASTER_ADDR": network.address["m0"], "MASTER_PORT": "29500"}
        environment |= {"WORLD_SIZE": str(MACHINES), "GLOO_SOCKET_IFNAME": "eth0", "OMP_NUM_THREADS": "1"}
        environment |= {"GOSSIPGRAD_DDP": "auto"}
        command = [sys.executable, *sys.argv, "--in-namespace"]
        ranks = [
            subprocess.Popen([*network.on(name), *command], env=environment | {"RANK": str(rank)})
            for rank, name in enumerate(names)
        ]
        return max(abs(rank.wait()) for rank in ranks)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--links", type=int, nargs="+", choices=LOCAL_PERIODS, default=list(LOCAL_PERIODS))
    parser.add_argument("--in-namespace", action="store_true", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if args.in_namespace:
        run_rank(args.links)
    else:
        sys.exit(launch())
