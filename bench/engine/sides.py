# SPDX-License-Identifier: Apache-2.0
"""The processes that train: ours and PyTorch's, with one protocol."""
import json
import os
import pathlib
import selectors
import subprocess
import sys
import tempfile
import time

PEER = pathlib.Path(__file__).with_name("peer.py")
# A compiled network of the first step may take minutes.
READY_SECONDS, TURN_SECONDS = 1200, 300
LONG_STEP_SECONDS = 0.5
# The exit status of gg-bench-engine for it.
SKIPPED = 77
# Memory that is freed stays with the process, and lies on huge pages.
TUNED = {"MALLOC_MMAP_MAX_": "0", "MALLOC_TRIM_THRESHOLD_": str(1 << 34), "MALLOC_TOP_PAD_": str(64 << 20),
         "GLIBC_TUNABLES": "glibc.malloc.hugetlb=1", "THP_MEM_ALLOC_ENABLE": "1"}
# What somebody may have set for his own libraries; nobody else's are to be slowed or sped up by it.
CLEARED = ("OPENBLAS_", "MKL_", "OMP_", "GOMP_", "KMP_", "DNNL_", "ONEDNN_", "MALLOC_", "GLIBC_TUNABLES", "LD_PRELOAD")


class Failed(Exception):
    """A side that does not train; the text says why."""


class Skipped(Exception):
    """What this machine cannot do; the text says why."""


def environment(threads, **more):
    kept = {name: value for name, value in os.environ.items() if not name.startswith(CLEARED)}
    return {**kept, "OMP_NUM_THREADS": str(threads), **more}


class Side:
    """A process that answers each line with a line of JSON. Use as a context."""

    def __init__(self, name, command, env, first_line=None):
        self.name = name
        self.log = tempfile.TemporaryFile()
        self.process = subprocess.Popen(command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.log)
        self.buffer = b""
        self.long_steps = False
        try:
            if first_line is not None:
                self._send(first_line)
            self.ready = self._answer(READY_SECONDS)
        except BaseException:
            self.stop()
            raise

    def _send(self, line):
        try:
            self.process.stdin.write(line.encode() + b"\n")
            self.process.stdin.flush()
        except BrokenPipeError:
            raise Failed(f"{self.name} has ended: {self._last_words()}") from None

    def _last_words(self):
        self.log.seek(0)
        lines = self.log.read().decode(errors="replace").strip().splitlines()
        return lines[-1] if lines else "without a word"

    def _answer(self, seconds):
        deadline = time.monotonic() + seconds
        with selectors.DefaultSelector() as selector:
            selector.register(self.process.stdout, selectors.EVENT_READ)
            while b"\n" not in self.buffer:
                if not selector.select(max(0, deadline - time.monotonic())):
                    raise Failed(f"{self.name} has not answered within {seconds} s")
                got = os.read(self.process.stdout.fileno(), 65536)
                if not got:
                    self.process.wait()
                    raise Failed(f"{self.name} has ended: {self._last_words()}")
                self.buffer += got
        line, self.buffer = self.buffer.split(b"\n", 1)
        return json.loads(line)

    def run(self, seconds):
        self._send(f"run {seconds}")
        return self._answer(TURN_SECONDS + seconds)

    def rates(self, seconds):
        """Steps per second, and per CPU second of all threads; after a turn of a fifth that wakes threads and caches, unless steps
        have proved to be too long to notice."""
        if not self.long_steps:
            self.run(seconds / 5)
        turn = self.run(seconds)
        self.long_steps = turn["seconds"] / turn["steps"] > LONG_STEP_SECONDS
        return turn["steps"] / turn["seconds"], turn["steps"] / turn["cpu_seconds"]

    def stop(self):
        """Once more does no harm."""
        self.process.kill()
        self.process.wait()
        self.process.stdin.close()
        self.process.stdout.close()
        self.log.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()


class Peer:
    """One installation of PyTorch."""

    def __init__(self, python):
        self.python = python
        code = ("import importlib.util,json,torch; print(json.dumps([torch.__version__, torch.backends.mkldnn.is_available(), "
                "all(map(importlib.util.find_spec, ['timm', 'onnx']))]))")
        done = subprocess.run([python, "-c", code], capture_output=True, text=True, env=environment(1), check=False, timeout=300)
        if done.returncode != 0:
            sys.exit(f"bench engine: {python} has no PyTorch: {(done.stderr.strip().splitlines() or ['?'])[-1]}")
        version, self.has_mkldnn, self.has_timm = json.loads(done.stdout.strip().splitlines()[-1])
        self.version = version.split("+")[0]
        self.modern = int(self.version.split(".")[0]) >= 2

    def configurations(self, images, compile_too):
        """(name, options, tuned). The first is PyTorch as people start it."""
        layouts = [("", []), (" channels-last", ["--channels-last"])] if images else [("", [])]
        fast = ["--fused"] if self.modern else []
        rows = [(f"torch {self.version} default", [], False)]
        rows += [(f"torch {self.version}{name}", options + fast, True) for name, options in layouts]
        if compile_too and self.modern:
            rows += [(f"torch {self.version} compiled{name}", options + fast + ["--compile"], True) for name, options in layouts]
        return rows

    def export(self, description, path):
        done = subprocess.run([self.python, str(PEER), "export", path], input=json.dumps(description), capture_output=True, text=True,
                              env=environment(1), check=False, timeout=READY_SECONDS)
        if done.returncode != 0:
            raise Failed(f"{description['timm']} was not exported: {(done.stderr.strip().splitlines() or ['?'])[-1]}")

    def start(self, configuration, description, batch, threads, precision):
        name, options, tuned = configuration
        options = [*options, "--flush-denormals"] if tuned else options
        command = [self.python, str(PEER), "--batch", str(batch), "--threads", str(threads), "--precision", precision, *options]
        return Side(name, command, environment(threads, **(TUNED if tuned else {})), json.dumps(description))


class Ours:
    def __init__(self, binary):
        self.binary = binary

    def ask(self, what, *options, threads=1):
        """The answer of a command that ends by itself."""
        done = subprocess.run([self.binary, what, *options], capture_output=True, text=True, env=environment(threads), check=False,
                              timeout=READY_SECONDS)
        if done.returncode == SKIPPED:
            raise Skipped(done.stderr.strip())
        if done.returncode != 0:
            sys.exit(f"bench engine: {what} {' '.join(options)} failed: {done.stderr.strip()}")
        return json.loads(done.stdout)

    def start(self, network, batch, threads, precision):
        command = [self.binary, "serve", "--model", network, "--batch", str(batch), "--threads", str(threads), "--precision", precision]
        return Side("ours", command, environment(threads))
