# SPDX-License-Identifier: Apache-2.0
"""How much of the exchange a script's computing hides, beside DDP's fp16 hook, on a link that a step just fills.

Needs root and iproute2. Exit code 1: a run has failed; 3: this machine cannot shape links.
"""

import argparse
import json
import os
import pathlib
import signal
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[1:1] = [str(ROOT / "bench"), str(ROOT / "tests/support"), str(ROOT / "python")]
import hiding_script  # noqa: E402
import page  # type: ignore[import-not-found]  # noqa: E402
import provenance  # type: ignore[import-not-found]  # noqa: E402
import testbed  # noqa: E402
from harness import cluster, net, processes  # noqa: E402

PARAMETERS = hiding_script.LAYERS * hiding_script.WIDTH**2
NAMES = {
    "plain": "Fresh partners",
    "compiled": "Fresh partners, compiled",
    "fsdp": "Fresh partners, FSDP",
    "tuned": "The tuner's choice",
    "ddp": "DDP, fp16 hook",
    "ddp-one-bucket": "DDP, fp16 hook, one bucket",
}
# The defaults with which a job begins. On this link, the tuner goes on to another algorithm.
FRESH = {"tune": "none", "payload": "weights-momentum", "encoding": "int8", "overlap": "layerwise"}
TIMEOUT_SECONDS = 600
DDP_PORT = 29500  # Every port is free in a namespace of our own.
ENVIRONMENT = {"PYTHONPATH": str(ROOT / "python"), "OMP_NUM_THREADS": "1"}


def run_job(running: testbed.Testbed, command: list[str], workers: int, kind: str) -> float:
    """Returns the bits that a worker has sent for each parameter and step."""
    script = {"command": command, "env": ENVIRONMENT, "processes": 2 if kind == "fsdp" else 0}
    spec = {"workers": {"min": workers, "max": workers}, "script": script}
    head = {"apiVersion": "gossipgrad.dev/v1", "kind": "TrainingJob", "metadata": {"name": "hiding"}}
    job = running.directory / "job.yaml"
    job.write_text(json.dumps({**head, "spec": spec}))
    exchange: dict[str, object] = {"bucket_bytes": hiding_script.BUCKET_BYTES}
    if kind != "tuned":
        exchange |= {**FRESH, "partners": 2 if workers > 4 else 1, "adaptive_deadline": "false", "deadline_seconds": 60}
    settings = {f"exchange.{field}": value for field, value in exchange.items()}
    status, reason = running.run(job, settings, TIMEOUT_SECONDS)
    if status is None:
        raise cluster.Broken(f"{kind}: {reason}")
    # The step in which the tuner changes the view gives up its messages.
    if kind != "tuned" and (skipped := int(status["result"]["skipped_exchanges"])):
        raise cluster.Broken(f"{kind}: the job has skipped {skipped} exchanges")
    return 8 * float(status["result"]["sent_bytes_per_step"]) / PARAMETERS


def run_ddp(running: testbed.Testbed, command: list[str], workers: int) -> float:
    star = running.network
    world = {"MASTER_ADDR": star.address[1], "MASTER_PORT": str(DDP_PORT), "WORLD_SIZE": str(workers)}
    environment = {**os.environ, **ENVIRONMENT, **world, "GLOO_SOCKET_IFNAME": "eth0"}
    log = running.directory / "ddp.log"
    ranks = [
        processes.start([*star.inside(rank + 1), *command], log, env={**environment, "RANK": str(rank)})
        for rank in range(workers)
    ]
    try:
        if any(rank.wait(TIMEOUT_SECONDS) for rank in ranks):
            raise cluster.Broken(f"DDP has failed: {log.read_text()[-300:]}")
    finally:
        processes.end(ranks)
    return 32 * (workers - 1) / workers


def measure(args: argparse.Namespace, link_bits: float) -> dict[str, tuple[float, float]]:
    """Returns, for each kind, the bits that it has sent and its step against one machine's."""
    figures = {}
    with net.ShapedNetwork(args.workers + 1) as star:
        star.set_congestion_control("cubic")
        star.shape_all(link_bits * PARAMETERS / args.step_seconds / 1e6, least_burst=3000, queue_ms=300)
        with testbed.Testbed(star, args.bin, tls=True, runs_scripts=True) as running:
            result = running.directory / "result"
            for kind in args.kinds:
                command = [sys.executable, hiding_script.__file__, str(result), str(args.step_seconds), kind]
                if kind.startswith("ddp"):
                    bits = run_ddp(running, command, args.workers)
                else:
                    bits = run_job(running, command, args.workers, kind)
                figures[kind] = bits, float(result.read_text())
                print(f"{kind} at {link_bits:g} bits: {figures[kind][1]:.2f}", file=sys.stderr)
    return figures


def table(args: argparse.Namespace) -> str:
    links = [measure(args, bits) for bits in args.bits]
    rows = [["method", "bits sent", *(f"step on a link of {bits:g} bits" for bits in args.bits)]]
    rows.append(["---"] * len(rows[0]))
    for kind in args.kinds:
        rows.append([NAMES[kind], f"{links[0][kind][0]:.0f}", *(f"{link[kind][1]:.2f}" for link in links)])
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="scripts/bench hiding", description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter
    )
    parser.add_argument("--workers", type=int, default=6)
    parser.add_argument("--bits", type=float, nargs="+", default=[48, 64], help="of a link, by parameter and step")
    parser.add_argument("--step-seconds", type=float, default=8, help="long steps keep shared cores from counting")
    parser.add_argument("--kinds", nargs="+", choices=NAMES, default=list(NAMES))
    parser.add_argument("--record", action="store_true", help="write the table to docs/benchmarks/network.md")
    parser.add_argument("--bin", type=pathlib.Path, default=ROOT / "build/release/bin", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if not 2 <= args.workers <= 200 or min(*args.bits, args.step_seconds) <= 0:
        parser.error("--workers must be from 2 to 200, and --bits and --step-seconds above zero")
    for stopping in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(stopping, signal.default_int_handler)  # so that namespaces and daemons are removed
    source = provenance.Source(args.bin, ROOT).entry(provenance.command_line("hiding"))
    try:
        net.check()
        text = f"{table(args)}\n\n{provenance.in_words([source])}"
    except (net.Unavailable, cluster.Broken) as error:
        print(f"error: {error}", file=sys.stderr)
        return 3 if isinstance(error, net.Unavailable) else 1
    print(text)
    if args.record:
        page.update(ROOT / "docs/benchmarks/network.md", "hiding", {"hiding": text})
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
