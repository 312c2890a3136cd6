# SPDX-License-Identifier: Apache-2.0
"""PyTorch's side of scripts/bench engine, with the protocol of `gg-bench-engine serve`. Started by engine.py, which gives it the
environment: threads, the allocator's thresholds, huge pages. `peer.py export FILE` writes a model of timm as ONNX instead."""
import argparse
import contextlib
import json
import pathlib
import resource
import sys
import time

import torch

from network import Network


def status_bytes(name):
    with open("/proc/self/status") as status:
        return next(int(line.split()[1]) * 1024 for line in status if line.startswith(name + ":"))


def answer(**row):
    print(json.dumps(row), flush=True)


def timm_model(description):
    """With random weights, in training mode."""
    import timm  # only these models need it
    name, options = description["timm"], {"num_classes": description["classes"]}
    if timm.get_pretrained_cfg_value(name, "fixed_input_size"):
        options["img_size"] = description["shape"][-1]
    return timm.create_model(name, **options).train()


class WithLoss(torch.nn.Module):
    def __init__(self, model):
        super().__init__()
        self.model = model

    def forward(self, x, labels):
        return torch.nn.functional.cross_entropy(self.model(x), labels)


def export(description, path):
    """As docs/own-model.md tells users to."""
    sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[2] / "python"))
    import gossipgrad
    torch.manual_seed(1)
    gossipgrad.export_onnx(timm_model(description), torch.zeros(2, *description["shape"]), path)


class Training:
    def __init__(self, description, args):
        torch.manual_seed(1)
        self.autocast = (lambda: torch.autocast("cpu", dtype=torch.bfloat16)) if args.precision == "bf16" else contextlib.nullcontext
        self.network = (WithLoss(timm_model(description)) if "timm" in description else Network(description)).train()
        self.x = torch.randn(args.batch, *description["shape"])
        self.labels = torch.randint(description["classes"], (args.batch,))
        if args.channels_last and self.x.dim() == 4:
            self.network = self.network.to(memory_format=torch.channels_last)
            self.x = self.x.to(memory_format=torch.channels_last)
        # One pass over all parameters where this version has it.
        fast = {"fused": True} if args.fused else {}
        self.optimizer = torch.optim.SGD(self.network.parameters(), lr=1e-4, momentum=0.9, **fast)
        self.loss = torch.compile(self.network) if args.compile else self.network

    def step(self):
        self.optimizer.zero_grad(set_to_none=True)
        with self.autocast():
            loss = self.loss(self.x, self.labels)
        loss.backward()
        self.optimizer.step()
        return loss.item()

    def run(self, seconds):
        before = resource.getrusage(resource.RUSAGE_SELF)
        steps, took, begin, loss = 0, 0.0, time.perf_counter(), 0.0
        while steps == 0 or took < seconds:
            loss = self.step()
            steps += 1
            took = time.perf_counter() - begin
        after = resource.getrusage(resource.RUSAGE_SELF)
        return {"steps": steps, "seconds": took, "loss": loss, "page_faults": after.ru_minflt - before.ru_minflt,
                "cpu_seconds": after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime}


def main():
    if sys.argv[1:2] == ["export"]:
        export(json.load(sys.stdin), sys.argv[2])
        return
    parser = argparse.ArgumentParser()
    parser.add_argument("--batch", type=int, required=True)
    parser.add_argument("--threads", type=int, required=True)
    parser.add_argument("--precision", choices=["fp32", "bf16"], required=True)
    parser.add_argument("--channels-last", action="store_true")
    parser.add_argument("--fused", action="store_true")
    parser.add_argument("--flush-denormals", action="store_true", help="as our workers do: gradients on random data become very small")
    parser.add_argument("--compile", action="store_true")
    args = parser.parse_args()
    torch.set_num_threads(args.threads)
    torch.set_flush_denormal(args.flush_denormals)
    description = json.loads(sys.stdin.readline())
    before = status_bytes("VmRSS")
    training = Training(description, args)
    training.step()
    answer(ready=True, torch=torch.__version__)
    for line in iter(sys.stdin.readline, ""):
        word, seconds = line.split()
        if word != "run":
            raise SystemExit(f"bench engine: '{line.strip()}' is not 'run SECONDS'")
        answer(**training.run(float(seconds)), peak_bytes=status_bytes("VmHWM") - before)


if __name__ == "__main__":
    main()
