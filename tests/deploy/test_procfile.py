# SPDX-License-Identifier: Apache-2.0
"""deploy/procfile under honcho."""
import signal

from helpers import PATIENCE, ROOT, DeployTest, free_ports, processes_with, wait_for


class UnderHoncho(DeployTest):
    def test_a_job_is_trained_and_everything_ended(self):
        self.needs("honcho")
        server = f"127.0.0.1:{free_ports(1)[0]}"
        honcho = self.start("honcho", "--procfile", ROOT / "deploy/procfile/Procfile", "--app-root", self.folder, "start",
                            "--concurrency", "worker=2", env={"COORDINATOR": server})
        wait_for(lambda: self.run_to_end("ggctl", "--server", server, "version", check=False).returncode == 0, "the coordinator")
        self.run_to_end("ggctl", "--server", server, "submit", "-f", "small.yaml", "--set", "workers.min=2", "--set", "workers.max=2",
                        "--watch")
        workers = self.run_to_end("ggctl", "--server", server, "get", "workers", "-o", "name").stdout.split()
        self.assertEqual(workers, ["worker/worker.1", "worker/worker.2"])
        honcho.send_signal(signal.SIGTERM)
        honcho.wait(30 * PATIENCE)
        wait_for(lambda: not processes_with(self.token), "all to end")
