# SPDX-License-Identifier: Apache-2.0
"""The command lines of the Compose file and of the guide's `docker run`, as processes of this machine.

Each port stands for one free port, and each volume for one directory.
deploy/images/smoke-test runs real containers.
"""

import pathlib
import re
import shlex
import subprocess

from helpers import ROOT, DeployTest, free_ports, wait_for

DOCKERFILE = (ROOT / "deploy/images/cpu.Dockerfile").read_text()
CACHE = re.search(r"GOSSIPGRAD_CACHE_DIR=(\S+)", DOCKERFILE)[1]


class AsProcesses(DeployTest):
    def start_container(self, name, command, variables, ports):
        """`ports` maps the ports of the container's network to those of this machine."""

        def here(text):
            text = re.sub(r"0\.0\.0\.0|10\.0\.0\.\d|coordinator(?=:)", "127.0.0.1", text)
            text = re.sub(r"\b70\d\d\b", lambda port: str(ports[port[0]]), text)
            text = text.replace("/etc/gossipgrad/tls", f"{self.folder}/certs/{name}")
            return text.replace("/var/", f"{self.folder}/{name}/var/")

        (self.folder / name / "var/lib/gossipgrad").mkdir(parents=True)
        variables = {
            key: here(value)
            for key, value in {"GOSSIPGRAD_CACHE_DIR": CACHE, "GOSSIPGRAD_HTTP_PORT": "7071", **variables}.items()
        }
        self.start(*map(here, command), env=variables)

        def healthy():
            return (
                subprocess.run(
                    [ROOT / "deploy/images/gg-health"],
                    env=self.environment | variables,
                    capture_output=True,
                    check=False,
                ).returncode
                == 0
            )

        self.assertFalse(
            name == "worker" and variables["GOSSIPGRAD_HTTP_PORT"] == self.health_port,
            "it checks the coordinator's health",
        )
        self.health_port = variables["GOSSIPGRAD_HTTP_PORT"]
        wait_for(healthy, f"the {name} to be healthy")

    def assert_jobs_are_confined(self, port):
        def submit(name, output):
            return self.run_to_end(
                "ggctl",
                f"--server=127.0.0.1:{port}",
                "submit",
                "-f",
                "small.yaml",
                "--name",
                name,
                "--watch",
                "--set=train.max_steps=2",
                f"--set=model.output={self.folder}/worker{output}/m.safetensors",
                check=False,
            )

        inside, outside = submit("inside", "/var/lib/gossipgrad"), submit("outside", CACHE)
        self.assertEqual(inside.returncode, 0, inside.stdout + inside.stderr)
        self.assertIn("is outside the directory that jobs may use", outside.stdout + outside.stderr)

    def test_the_commands_of_the_guide_share_a_machine(self):
        self.run_to_end("ggctl", "certs", "init", "certs")
        for role in ("coordinator", "worker", "admin"):
            self.run_to_end("ggctl", "certs", "issue", "certs", "--role", role, "--name", role)
        self.environment["GGCTL_TLS"] = str(self.folder / "certs/admin")
        ports = dict(zip(("7070", "7071", "7081"), free_ports(3), strict=True))
        guide = (ROOT / "deploy/images/README.md").read_text().replace("\\\n", "")
        for name, options, command in re.findall(r"docker run .*--name (\w+)(.*) (gg-.*)", guide):
            self.start_container(name, shlex.split(command), dict(re.findall(r"--env (\w+)=(\S+)", options)), ports)
        self.assert_jobs_are_confined(ports["7070"])

    def test_the_commands_of_compose(self):
        try:
            import yaml
        except ImportError:
            self.skipTest("python3-yaml is not installed: scripts/install-deps chart")
        text = re.sub(r"\$\{\w+:-(.*?)\}", r"\1", (ROOT / "deploy/compose/compose.yaml").read_text()).replace("$$", "$")
        coordinator, worker = (yaml.safe_load(text)["services"][name] for name in ("coordinator", "worker"))
        grpc, *http = free_ports(3)  # each container has its own network
        self.start_container("coordinator", shlex.split(coordinator["command"]), {}, {"7070": grpc, "7071": http[0]})
        self.start_container(
            "worker",
            worker["command"],
            {"HOSTNAME": "127.0.0.1", **worker["environment"]},
            {"7070": grpc, "7071": http[1]},
        )
        self.assert_jobs_are_confined(grpc)


class Images(DeployTest):
    def test_the_cache_is_a_volume(self):
        self.assertIn(CACHE, re.search(r"(?m)^VOLUME (.*)", DOCKERFILE)[1].split())

    def test_no_file_names_an_image_on_docker_hub(self):
        """The namespace gossipgrad/ there is not this project's."""
        files = [
            ROOT / "README.md",
            *ROOT.glob("docs/*.md"),
            *filter(pathlib.Path.is_file, [*ROOT.glob("deploy/**/*"), *ROOT.glob("helm/**/*")]),
        ]
        for path in files:
            text = path.read_text(errors="replace")
            self.assertEqual(re.findall(r"(?<!localhost/)(?<!REGISTRY/)gossipgrad/gossipgrad:\S+", text), [], path)
