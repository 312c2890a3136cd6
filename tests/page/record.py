#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Makes recorded.json anew: what the coordinator answers to the page while eight workers train, one of them dies and another one comes.

    GG_BIN_DIR=build/release/bin tests/page/record.py

It takes some minutes, and Fashion-MNIST (scripts/install-deps test data).
"""
import json
import pathlib
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
sys.path.insert(0, str(ROOT / "tests/cluster"))
from gg_daemons import Daemons, wait_for  # noqa: E402

from page_server import Live  # noqa: E402

WORKERS = 8
JOB = "fashion-lenet"
PATIENCE_SECONDS = 1800
SMALL = ("--set", "data.limit_train=4000", "--set", "data.limit_test=1000", "--set", "train.epochs=3")


def workers_are(number):
    return ("--set", f"workers.min={number}", "--set", f"workers.max={number}")


def rounded(value):
    """Four digits are more than any chart shows."""
    if isinstance(value, dict):
        return {key: rounded(each) for key, each in value.items()}
    if isinstance(value, list):
        return [rounded(each) for each in value]
    return float(f"{value:.4g}") if isinstance(value, float) else value


def main():
    with Daemons(WORKERS) as daemons:
        ask = Live(f"http://{daemons.coordinator}")

        def document(path, **query):
            code, answer = ask(f"/api/v1/{path}", query)
            if code != 200:
                sys.exit(f"{path}: {answer['error']}")
            return answer

        def submit(example, name, *flags):
            daemons.ggctl("submit", "-f", ROOT / "examples" / example, "--name", name, *flags)

        def wait_until_done(name, share):
            """Until the job has done that share of its steps."""
            def done():
                time.sleep(0.5)  # the workers need the processor
                progress = document(f"jobs/{name}")["status"]["progress"] or {}
                return progress.get("percent") or 0
            wait_for(lambda: done() >= share * 100, f"{share} of {name}", PATIENCE_SECONDS)

        submit("fashion-mlp.yaml", "first-try", *SMALL, *workers_are(4))
        wait_for(lambda: document("jobs/first-try")["status"]["finished"], "the end of first-try", PATIENCE_SECONDS)
        submit("fashion-lenet.yaml", JOB, *workers_are(WORKERS), "--set", "train.epochs=4")
        wait_until_done(JOB, 0.3)
        daemons.process_of["w5"].kill()
        daemons.start_worker()
        wait_until_done(JOB, 0.75)
        # Earlier, it would get the new worker.
        submit("fashion-mlp.yaml", "wide-mlp", *workers_are(4), "--set", "model.hidden=[512,512]")
        wait_until_done(JOB, 0.8)
        paths = ["jobs", "workers", "server", f"jobs/{JOB}/history", "jobs/first-try/history"]
        answers = {f"/api/v1/{path}": document(path) for path in paths}
        for job in answers["/api/v1/jobs"]["items"]:
            name = job["metadata"]["name"]
            answers[f"/api/v1/jobs/{name}"] = document(f"jobs/{name}", fields=1)
            answers[f"/api/v1/jobs/{name}/log"] = {**document(f"jobs/{name}/log"), "items": []}
        answers[f"/api/v1/jobs/{JOB}/partners"] = document(f"jobs/{JOB}/partners", steps=12)
    lines = [f"{json.dumps(path)}: {json.dumps(rounded(answer))}" for path, answer in sorted(answers.items())]
    (HERE / "recorded.json").write_text("{\n" + ",\n".join(lines) + "\n}\n")


if __name__ == "__main__":
    main()
