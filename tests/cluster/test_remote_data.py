# SPDX-License-Identifier: Apache-2.0
"""Shards behind a token or a rate limit, and messages that hide secrets and name a remedy that works."""

import contextlib
import email.utils
import http.server
import json
import os
import subprocess
import threading
import time
import unittest
from unittest import mock

from gg_cluster import BIN, PATIENCE, CTest
from gg_daemons import Daemons, wait_for
from test_real_data import CLASSES, DataTest, npy

SECRET = "hunter2"
BEARER = f"Bearer {SECRET}"
TOKEN, TOKEN_FILE = "GOSSIPGRAD_DATA_TOKEN", "GOSSIPGRAD_DATA_TOKEN_FILE"


def needs_token(request):
    return None if request.headers["Authorization"] == BEARER else (401, {})


@CTest(label="cluster-rest", timeout=400)
class Remote(DataTest):
    def setUp(self):
        super().setUp()
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        variables = {"GOSSIPGRAD_CACHE_DIR": str(self.folder / "cache"), "no_proxy": "127.0.0.1", TOKEN: SECRET}
        self.stack.enter_context(mock.patch.dict(os.environ, variables))
        self.ggctl("data", "convert", self.images(per_class=10), self.folder / "shards")

    def serve(self, refusal=needs_token):
        """A shard's URL, and the Authorization headers seen. `refusal` may give a status and headers instead."""
        shards, seen = self.folder / "shards", []

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                seen.append(self.headers["Authorization"])
                file = shards / self.path.split("?")[0].split("/")[-1]
                length = {"Content-Length": file.stat().st_size} if file.suffix == ".tar" else {}
                status, headers = refusal(self) or (200, length)
                self.send_response_only(status)
                for header in headers.items():
                    self.send_header(*header)
                self.end_headers()
                self.wfile.write(file.read_bytes() if status == 200 else b"sorry")

        server = self.stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        server.handle_error = lambda *_: None  # clients hang up on a server that ignores their range
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        self.stack.callback(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}/train-000000.tar", seen

    def said(self, *arguments):
        command = [BIN / "ggctl", *map(str, arguments)]
        done = subprocess.run(command, capture_output=True, text=True, timeout=60 * PATIENCE, cwd=self.folder)
        self.assertNotIn(SECRET, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def assert_reads(self, url):
        survey = json.loads(self.ggctl("data", "inspect", url, "-o", "json"))
        self.assertEqual(survey["classes"], list(CLASSES))
        self.assertEqual(survey["train"]["samples"] + survey["test"]["samples"], 40)

    def test_local_commands_send_the_token(self):
        url, seen = self.serve()
        self.assert_reads(url + "?download=true")
        self.ggctl("init", "--data", url, "--out", "-")
        self.ggctl("data", "convert", url, self.folder / "copy")
        self.result("-f", self.job_for(url, model="mlp", epochs=1), "--workers", 1)
        self.assertEqual(set(seen), {BEARER})

    def test_a_token_file_may_rotate(self):
        def rotate(request):
            file.write_bytes(f"\ufeffbearer  {SECRET}\r\n".encode())
            return needs_token(request)

        file = self.folder / "token"
        file.write_text("old\n")
        os.environ.update({TOKEN: "", TOKEN_FILE: str(file)})
        url, seen = self.serve(rotate)
        self.assert_reads(url)
        self.assertEqual(seen[:2], ["Bearer old", BEARER])

    def test_token_mistakes_are_named(self):
        url, _ = self.serve()
        for token, file, text in (
            ("", "", f"give a bearer token in {TOKEN}"),
            (SECRET + "x", "", "refused the token"),
            (SECRET + "\nmore", "", "one line"),
            ("Bearer \n", "", "empty token"),
            ("", SECRET, "no readable regular file"),
            (SECRET, "file", "both set"),
        ):
            os.environ.update({TOKEN: token, TOKEN_FILE: file})
            self.assertIn(text, self.said("data", "inspect", url))

    def test_the_token_is_withheld(self):
        url, seen = self.serve()
        moved, _ = self.serve(lambda _: (302, {"Location": url}))
        os.environ["http_proxy"] = url.rsplit("/", 1)[0]  # stands in for a server beyond loopback
        for path, text in (
            (moved, "across the redirect"),
            (f"{url}?X-Amz-Signature={SECRET}", "its credentials"),
            (url.replace("//", f"//me:{SECRET}@"), "its credentials"),
            ("http://127.0.0.1.invalid/train-000000.tar", "clear text"),
        ):
            self.assertIn(text, self.said("data", "inspect", path))
        self.assertNotIn(BEARER, seen)

    def test_redirects_within_the_server(self):
        for query, header in (("?v=1", BEARER), ("?sig=1", None)):
            url, seen = self.serve(lambda r, q=query: None if "?" in r.path else (307, {"Location": r.path + q}))
            self.assert_reads(url)
            self.assertEqual(seen[:2], [BEARER, header])
        url, _ = self.serve(lambda r: (302, {"Location": r.path}))
        self.assertIn("too many redirects", self.said("data", "inspect", url))

    def test_a_worker_sends_the_token_only_to_its_data_urls(self):
        url, seen = self.serve()
        job = self.job_for(f"{url}?v={SECRET}", model="mlp", epochs=1)
        server = url.rsplit("/", 1)[0]
        for flags, text, headers in (
            ([], "only with --data-url", {None}),
            (["--data-url", server + "/other"], "may not fetch", set()),
            (["--data-url", server], "Succeeded", {BEARER}),
        ):
            seen.clear()
            with Daemons(1, worker_flags=[flags]) as cluster:
                cluster.ggctl("submit", "-f", job, "--set", "workers.min=1", "--set", "workers.max=1")
                wait_for(lambda t=text: t in cluster.ggctl("describe", "job", "real").stdout, text, every=0.3)
                cluster.ggctl("submit", "-f", job, "--set", "metadata.name=other", "--set", "data.path=absent")
                for command in ("describe job real", "logs real", "diff real other"):
                    self.assertNotIn(SECRET, cluster.ggctl(*command.split()).stdout)
                self.assertIn(SECRET, cluster.ggctl("get", "job", "real", "-o", "json").stdout)
            self.assertEqual(set(seen), headers)

    def test_retry_after(self):
        def dated(skew):
            now = int(time.time()) + skew
            return {k: email.utils.formatdate(now + s, usegmt=True) for k, s in (("Date", 0), ("Retry-After", 2))}

        for headers, seconds in ((dated(-3600), 2), (dated(3600), 2), ({"Retry-After": 32}, 32)):
            times = []

            def limit(_, times=times, headers=headers):
                times.append(time.monotonic())
                return {1: (429, headers), 2: (503, {})}.get(len(times))

            self.assert_reads(self.serve(limit)[0])
            self.assertGreaterEqual(times[1] - times[0], seconds)
        url, seen = self.serve(lambda _: (429, {"Retry-After": 3600}))
        self.assertIn("wait 1h (Retry-After), more than the limit of 5m", self.said("data", "inspect", url))
        self.assertEqual(len(seen), 1)

    def test_messages_hide_passwords_and_queries(self):
        plain, _ = self.serve(lambda _: None)
        job = self.folder / "bad.yaml"
        for mark in "-/?@#":
            url = plain.replace("//", f"//me:{SECRET}{mark}{SECRET * 5}@") + f"?v={SECRET}"
            job.write_text(f"spec:\n  data:\n    format: npy\n    path: {url}\n  train:\n    epochs: {url}\n")
            self.assertIn("path: http://***", self.said("validate", "-f", job))
            self.said("validate", "-f", job, "--set", f"data.pth={url}", "-o", "json")
            self.assertIn("unexpected argument", self.said("validate", "-f", job, url))
            self.assertIn("Wrote", self.said("init", "--force", "--", "python3", "train.py", url))
            if mark != "@":  # an old libcurl would look up the rest of the password as a host
                self.assertIn("Wrote" if mark == "-" else "%2F", self.said("init", "--force", "--data", url))

    def test_remedies(self):
        bucket = f"s3://me:{SECRET}@bucket/train-{{0..1}}.tar"
        (self.folder / "arrays").mkdir()
        (self.folder / "arrays/x.npy").write_bytes(npy((2, 1), [0, 1]))
        (self.folder / "arrays/y.npy").write_bytes(npy((2,), [0, 1]).replace(b"'<f4'", b"'|O' "))
        (self.folder / "job.yaml").write_text("metadata:\n  name:\n")
        (self.folder / "graph").write_bytes(b"# two\rworkers 2\r\n0-1\r0-2\r")
        for command, text in (
            (f"data inspect {bucket}", "HTTPS address"),
            (f"data convert {bucket} copy", "HTTPS address"),
            (f"init --data {bucket} --out -", "HTTPS address"),
            ("data inspect arrays", "string labels save numpy.unique"),
            ("validate -f job.yaml", "a job needs a name"),
            ("schedule explain --schedule graph --graph-file graph --workers 2", "graph:4: "),
            *((f"explain {section}", f"spec.{section} <mapping>") for section in ("data", "model", "checkpoint")),
        ):
            self.assertIn(text, self.said(*command.split()))


if __name__ == "__main__":
    unittest.main()
