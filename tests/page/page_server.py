#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Serves web/page as the programs do, with recorded documents or those of a live coordinator; nothing has to be built.

    tests/page/page_server.py [--coordinator http://127.0.0.1:7071] [--port 8080]
"""
import argparse
import copy
import datetime
import http.server
import json
import pathlib
import threading
import time
import urllib.error
import urllib.parse
import urllib.request

HERE = pathlib.Path(__file__).resolve().parent
PAGE = HERE.parent.parent / "web/page"
TYPES = {".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8",
         ".svg": "image/svg+xml"}
# No weaker than what web/answer.cc sends.
POLICY = ("default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
          "form-action 'none'; frame-ancestors 'none'")


class Recorded:
    """The documents of record.py by their paths, as `answers`, which a test may change while they are served."""

    def __init__(self):
        self.answers = json.loads((HERE / "recorded.json").read_text())
        self.began = time.time()

    def job(self, name):
        return self.answers[f"/api/v1/jobs/{name}"]

    def add_job(self, name, like, **status):
        """Another job with documents of its own, also in the list."""
        job = copy.deepcopy(self.job(like))
        job["metadata"].update(name=name, id="j-" + name)
        job["status"].update(status)
        self.answers[f"/api/v1/jobs/{name}"] = job
        for part in ("history", "partners", "log"):
            if f"/api/v1/jobs/{like}/{part}" in self.answers:
                self.answers[f"/api/v1/jobs/{name}/{part}"] = copy.deepcopy(self.answers[f"/api/v1/jobs/{like}/{part}"])
        self.answers["/api/v1/jobs"]["items"].append(job)
        return job

    def __call__(self, path, query):
        if path not in self.answers:
            return 404, {"error": f"no job has the name or id {path.removeprefix('/api/v1/jobs/')}"}
        answer = self.answers[path]
        if path.endswith("/server"):
            # Its clock goes on from when the documents were made, so that they are as old as they were.
            now = datetime.datetime.fromisoformat(answer["time"].replace("Z", "+00:00")) + datetime.timedelta(seconds=time.time() - self.began)
            answer = {**answer, "time": now.isoformat()}
        if path.endswith("/partners"):
            answer = {**answer, "steps": answer["steps"][-int(query.get("steps", 1)):]}
        return 200, answer


class Live:
    """Asks a coordinator, or `ggctl ui`."""

    def __init__(self, address):
        self.address = address.rstrip("/")
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def __call__(self, path, query):
        try:
            with self.opener.open(f"{self.address}{urllib.parse.quote(path)}?{urllib.parse.urlencode(query)}", timeout=10) as reply:
                return reply.status, json.load(reply)
        except urllib.error.HTTPError as error:
            return error.code, json.load(error)
        except OSError as error:
            return 503, {"error": f"cannot reach {self.address}: {error}"}


class PageServer:
    """`stop` and `start` again are a server that goes away and comes back, at the same address."""

    def __init__(self, answer, port=0):
        self.answer = answer
        self.port = port
        self.start()

    def start(self):
        outer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                outer.reply(self)

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", self.port), Handler)
        self.port = self.server.server_port
        self.url = f"http://127.0.0.1:{self.port}/"
        self.thread = threading.Thread(target=self.server.serve_forever, kwargs={"poll_interval": 0.05}, daemon=True)
        self.thread.start()

    def stop(self):
        self.server.shutdown()
        self.server.server_close()
        self.thread.join()

    def reply(self, handler):
        url = urllib.parse.urlsplit(handler.path)
        file = PAGE / (url.path.lstrip("/") or "index.html")
        if url.path.startswith("/api/"):
            code, document = self.answer(urllib.parse.unquote(url.path), dict(urllib.parse.parse_qsl(url.query)))
            body, kind = json.dumps(document).encode(), "application/json; charset=utf-8"
        elif file.is_file() and file.suffix in TYPES and PAGE in file.resolve().parents:
            code, body, kind = 200, file.read_bytes(), TYPES[file.suffix]
        else:
            code, body, kind = 404, b'{"error": "there is no such page"}', "application/json; charset=utf-8"
        handler.send_response(code)
        for name, value in {"Content-Type": kind, "Content-Length": str(len(body)), "Content-Security-Policy": POLICY,
                            "X-Content-Type-Options": "nosniff", "Cache-Control": "no-cache"}.items():
            handler.send_header(name, value)
        handler.end_headers()
        handler.wfile.write(body)


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--coordinator", help="its HTTP address; without it, the recorded documents")
    parser.add_argument("--port", type=int, default=8080)
    options = parser.parse_args()
    server = PageServer(Live(options.coordinator) if options.coordinator else Recorded(), options.port)
    print(server.url, flush=True)
    server.thread.join()


if __name__ == "__main__":
    main()
