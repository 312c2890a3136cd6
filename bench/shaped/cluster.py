# SPDX-License-Identifier: Apache-2.0
"""Real daemons on the hosts of a Net: the coordinator on host 0, whose link stays unshaped, a worker on each other host."""
import http.client
import json
import pathlib
import tempfile
import time

import processes

PORT = 7070
METRICS_PORT = 7071  # of each worker, on its own host


class Broken(Exception):
    """A daemon did not come up or is gone; the text has the last words of all."""


class Cluster:
    def __init__(self, net, bin_folder, tls=False):
        self.net = net
        self.bin = bin_folder
        self.tls = tls
        self.children = []
        self.jobs = 0

    def __enter__(self):
        self.folder = tempfile.TemporaryDirectory(prefix="gg-shaped-")
        try:
            logs = pathlib.Path(self.folder.name)
            server = f"{self.net.address(0)}:{PORT}"
            if self.tls:
                self.issue_certificates()
            self.children.append(processes.start(
                [*self.net.inside(0), str(self.bin / "gg-coordinator"), "--listen", server, "--http-listen", "127.0.0.1:0",
                 "--store", ":memory:", *self.security("coordinator")], logs / "coordinator.log"))
            for host in self.worker_hosts():
                self.children.append(processes.start(
                    [*self.net.inside(host), str(self.bin / "gg-worker"), "--coordinator", server, "--worker-id", f"worker-{host - 1}",
                     "--listen", f"{self.net.address(host)}:0", "--http-listen", f"127.0.0.1:{METRICS_PORT}", "--threads", "1", *self.security("worker")],
                    logs / f"worker-{host - 1}.log"))
            self.wait_for_workers(server)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        processes.end(self.children)
        self.folder.cleanup()

    def issue_certificates(self):
        certs = f"{self.folder.name}/certs"
        issues = [["issue", certs, "--role", role, "--name", role] for role in ("coordinator", "worker", "admin")]
        for words in (["init", certs], *issues):
            code, _, error = processes.output([str(self.bin / "ggctl"), "certs", *words], 30)
            if code != 0:
                raise Broken(f"cannot issue certificates: {error.strip()}")

    def security(self, role):
        if self.tls:
            return ["--tls", f"{self.folder.name}/certs/{role}"]
        return [] if role == "admin" else ["--insecure-network"]

    def worker_hosts(self):
        return range(1, self.net.hosts)

    def command(self, *arguments):
        """A command line of ggctl."""
        return [*self.net.inside(0), str(self.bin / "ggctl"), "--server", f"{self.net.address(0)}:{PORT}", *self.security("admin"), *arguments]

    def ggctl(self, *arguments, timeout):
        return processes.output(self.command(*arguments), timeout)

    def wait_for_workers(self, server, seconds=30):
        deadline = time.monotonic() + seconds
        error = ""
        while time.monotonic() < deadline:
            code, out, error = self.ggctl("get", "workers", "-o", "json", timeout=15)
            if code == 0 and len(json.loads(out)["items"]) == len(self.worker_hosts()):
                return
            time.sleep(0.2)
        raise Broken(f"the workers did not register at {server}: {error.strip()}; {self.last_words()}")

    def raise_if_broken(self):
        if any(child.poll() is not None for child in self.children):
            raise Broken(f"a daemon is gone; {self.last_words()}")

    def last_words(self):
        words = [f"{log.stem}: {log.read_text(errors='replace').strip().splitlines()[-1:]}"
                 for log in sorted(pathlib.Path(self.folder.name).glob("*.log"))]
        return "; ".join(words)

    def metrics(self, host):
        """A worker's page of metrics, read on its own host and so not over its limited link; "" while it does not answer."""
        with self.net.within(host):
            connection = http.client.HTTPConnection("127.0.0.1", METRICS_PORT, timeout=10)
            try:
                connection.request("GET", "/metrics")
                return connection.getresponse().read().decode()
            except (OSError, http.client.HTTPException):
                return ""
            finally:
                connection.close()

    def submission(self, job, settings, timeout):
        """Name of a new job, and the words for ggctl that hand it in and wait for its end; timeout 0: for ever."""
        self.jobs += 1
        name = f"shaped-{self.jobs}"
        words = ["submit", "-f", str(job), "--name", name, "--wait", "--timeout", str(timeout), "-o", "json"]
        for path, value in settings.items():
            words += ["--set", f"{path}={value}"]
        return name, words

    def run(self, job, settings, timeout):
        """The status of the finished job as JSON, or a reason why there is none."""
        name, words = self.submission(job, settings, timeout)
        code, out, err = self.ggctl(*words, timeout=timeout + 30)
        if code == 124:  # it still holds the workers
            self.ggctl("cancel", name, timeout=15)
        return outcome(code, out, err)


def outcome(code, out, err):
    """Of a submission: the job's status and "", or None and a reason."""
    try:
        status = json.loads(out)["status"]
    except (json.JSONDecodeError, KeyError, TypeError):
        return None, " ".join(err.split())[-300:]
    return (status, "") if code == 0 else (None, status["reason"] or f"exit code {code}")
