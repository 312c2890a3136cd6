# SPDX-License-Identifier: Apache-2.0
"""Runs SeaweedFS, a real S3 server that checks signatures, as a process of a cluster."""

import functools
import json
import subprocess
import time
import unittest
from pathlib import Path
from typing import Self

from .cluster import Broken, Cluster
from .ports import reserve_port

ROOT = Path(__file__).resolve().parents[3]
KEY_ID = "TESTKEYID0123456"
SECRET = "test/secret+of/the/bucket"
NAME = "checkpoints"
UNAVAILABLE = 77
START_SECONDS = 120


@functools.cache
def tools() -> Path:
    done = subprocess.run([ROOT / "scripts/bucket-tools"], capture_output=True, text=True, timeout=600)
    if done.returncode == UNAVAILABLE:
        raise unittest.SkipTest(done.stderr.strip())
    if done.returncode != 0:
        raise Broken(done.stderr)
    return Path(done.stdout.strip())


class Bucket:
    """One bucket, on the cluster's host "bucket". Its data outlasts a kill of the server."""

    def __init__(self, cluster: Cluster, host: str = "127.0.0.1") -> None:
        self.cluster = cluster
        self.directory = cluster.directory / "bucket"
        self.directory.mkdir()
        self._host = host
        names = [f"{part}.port{kind}" for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")]
        self._ports = {name: reserve_port() for name in names}
        self.endpoint = f"http://{host}:{self._ports['s3.port']}"
        self.variables = {
            "AWS_ACCESS_KEY_ID": KEY_ID,
            "AWS_SECRET_ACCESS_KEY": SECRET,
            "AWS_ENDPOINT_URL": self.endpoint,
        }
        self.start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def start(self, is_full: bool = False, knows_key: bool = True) -> None:
        """Returns when the server works. A full one wants more free space than its disk has."""
        keys = {"tester": "tester-secret", **({KEY_ID: SECRET} if knows_key else {})}
        identities = [
            {"name": key, "credentials": [{"accessKey": key, "secretKey": secret}], "actions": ["Admin"]}
            for key, secret in keys.items()
        ]
        (self.directory / "s3.json").write_text(json.dumps({"identities": identities}))
        settings = {
            **self._ports,
            "dir": self.directory,
            "ip": "127.0.0.1",
            "master.peers": "none",
            "filer.localSocket": self.directory / "filer.socket",
            "s3.localSocket": self.directory / "s3.socket",
            "s3.config": self.directory / "s3.json",
            "s3.ip.bind": self._host,
            "s3.port.iceberg": 0,
            "volume.max": 20,
            "volume.minFreeSpace": "1000TiB" if is_full else "100MiB",
        }
        flags = [f"-{name}={value}" for name, value in settings.items()]
        command = (tools() / "weed", "-logtostderr", "server", "-s3", *flags)
        # A young server stalls a write for each further volume that it makes.
        self.cluster.spawn("bucket", *command, cwd=self.directory, variables={"WEED_MASTER_VOLUME_GROWTH_COPY_1": "1"})
        check = ("lsf", self.remote()) if is_full else ("copy", "-I", self.directory / "s3.json", self.remote("ready"))
        deadline = time.monotonic() + START_SECONDS
        while True:
            try:
                self.rclone(*check, "--retries=1", "--low-level-retries=1")
                return
            except Broken as error:
                if time.monotonic() > deadline or self.cluster.process_of["bucket"].poll() is not None:
                    raise Broken(f"{error}; {self.cluster.last_words()}") from None
                time.sleep(0.3)

    def kill(self) -> None:
        self.cluster.process_of["bucket"].kill()
        self.cluster.process_of["bucket"].wait()
        for port in self._ports.values():
            for leftover in Path("/tmp").glob(f"seaweedfs-*-grpc-{port}.sock"):
                leftover.unlink()

    def remote(self, path: str = "") -> str:
        """Returns a path in the bucket as rclone names it."""
        return f":s3:{NAME}/{path}"

    def rclone(self, *arguments: object, beside: str = "bucket") -> str:
        """Runs rclone on the host of the process `beside`, and returns its output."""
        access = ["--s3-provider=SeaweedFS", f"--s3-endpoint={self.endpoint}", "--config="]
        access += ["--s3-access-key-id=tester", "--s3-secret-access-key=tester-secret"]
        command = [*self.cluster.place(beside), tools() / "rclone", *access, *arguments]
        environment = {name: value for name, value in self.cluster.environment.items() if not name.startswith("AWS_")}
        done = subprocess.run(list(map(str, command)), env=environment, capture_output=True, text=True, timeout=3600)
        if done.returncode != 0:
            raise Broken(f"rclone: {done.stderr}")
        return done.stdout

    def objects(self, path: str = "") -> dict[str, int]:
        """Returns the size of each object by its key below `path`."""
        listed = self.rclone("lsjson", "-R", "--files-only", "--no-modtime", "--no-mimetype", self.remote(path))
        return {each["Path"]: each["Size"] for each in json.loads(listed)}
