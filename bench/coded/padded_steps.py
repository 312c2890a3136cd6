# SPDX-License-Identifier: Apache-2.0
"""Times the steps of DDP, of its fp16 hook and of ggrun on slow links, in network namespaces. It needs root.

The model's layers sleep in both passes, as if they waited for a GPU. The codec's time comes on top of that.
"""

import argparse
import os
import statistics
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor, nn
from torch.distributed.algorithms.ddp_comm_hooks.default_hooks import allreduce_hook, fp16_compress_hook

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/support"))
from harness import net

MACHINES = ("m0", "m1", "m2", "m3")
LAYERS = 8
WIDTH = 384
STEP_SECONDS = 0.5
BASELINE_STEPS = 4
GGRUN_STEPS = 40


class PaddedLayer(nn.Linear):
    def forward(self, x: Tensor) -> Tensor:
        time.sleep(STEP_SECONDS / 3 / LAYERS)
        y: Any = super().forward(x)
        y.register_hook(lambda _: time.sleep(STEP_SECONDS * 2 / 3 / LAYERS))
        return x + torch.tanh(y)


def median_step(steps: int, hook: Any = None, is_alone: bool = False) -> float:
    """Returns the seconds of a step in the second half. ggrun leaves a model with a hook alone."""
    torch.manual_seed(0)
    model: nn.Module = nn.Sequential(*(PaddedLayer(WIDTH, WIDTH) for _ in range(LAYERS)))
    if not is_alone:  # Each layer is a bucket, as in a large model.
        bucket_mb: Any = 4 * WIDTH**2 / 2**20
        model = nn.parallel.DistributedDataParallel(model, bucket_cap_mb=bucket_mb, init_sync=False)
        if hook:
            model.register_comm_hook(None, hook)
    optimizer = torch.optim.AdamW(model.parameters(), 1e-5, fused=True)
    torch.manual_seed(dist.get_rank())
    seconds = []
    for _ in range(steps):
        begin = time.monotonic()
        optimizer.zero_grad()
        model(torch.randn(4, WIDTH)).square().mean().backward()
        nn.utils.clip_grad_norm_(model.parameters(), 1)
        optimizer.step()
        seconds.append(time.monotonic() - begin)
    return statistics.median(seconds[steps // 2 :])


def run_rank(links: list[float]) -> None:
    dist.init_process_group("gloo")
    alone = median_step(2 * BASELINE_STEPS, is_alone=True)
    for bits in links:
        rate = f"{bits * LAYERS * WIDTH**2 / STEP_SECONDS:.0f}bit"
        shaping = ["root", "tbf", "rate", rate, "burst", str(int(3000 * max(1, bits / 8))), "latency", "300ms"]
        subprocess.run(["tc", "qdisc", "replace", "dev", "eth0", *shaping], check=True)
        dist.barrier()
        ddp = median_step(BASELINE_STEPS, allreduce_hook) / alone
        fp16 = median_step(BASELINE_STEPS, fp16_compress_hook) / alone
        ours = median_step(GGRUN_STEPS) / alone
        if dist.get_rank() == 0:
            print(f"link of {bits:g} bits: DDP {ddp:.2f}, fp16 hook {fp16:.2f}, ggrun {ours:.2f}", flush=True)
    dist.destroy_process_group()


def launch() -> int:
    if reason := net.why_not():
        sys.exit(reason)
    with net.Network(*MACHINES) as network:
        environment = os.environ | {"MASTER_ADDR": network.address["m0"], "MASTER_PORT": "29500"}
        environment |= {"WORLD_SIZE": str(len(MACHINES)), "GLOO_SOCKET_IFNAME": "eth0", "OMP_NUM_THREADS": "1"}
        environment |= {"GOSSIPGRAD_DDP": "auto"}
        command = [sys.executable, *sys.argv, "--in-namespace"]
        ranks = [
            subprocess.Popen([*network.on(name), *command], env=environment | {"RANK": str(rank)})
            for rank, name in enumerate(MACHINES)
        ]
        return max(abs(rank.wait()) for rank in ranks)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--links", type=float, nargs="+", default=[64, 16, 4, 1], help="bits a parameter and step")
    parser.add_argument("--in-namespace", action="store_true", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if args.in_namespace:
        run_rank(args.links)
    else:
        sys.exit(launch())
