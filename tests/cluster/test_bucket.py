# SPDX-License-Identifier: Apache-2.0
"""A coordinator that keeps its files in a bucket of SeaweedFS."""

import gzip
import http.client
import json
import random
import threading
from urllib.parse import parse_qs

from gg_cluster import CTest
from gg_daemons import wait_for
from gg_s3_proxy import Handler, Proxy, error
from gg_sharded import MIB, ShardedTest
from harness.bucket import KEY_ID, NAME, SECRET, Bucket
from harness.cluster import Broken

PREFIX = "our team+1/über"
FLAG = ("--files-bucket", f"s3://{NAME}/{PREFIX}/")


class BucketTest(ShardedTest):
    def setUp(self):
        super().setUp()
        self.bucket = self.enterContext(Bucket(self.team))
        self.proxy = self.enterContext(Proxy(self.bucket.endpoint))
        self.place = self.team.home("server") | {"AWS_ENDPOINT_URL": self.proxy.endpoint}
        self.team.coordinator_variables = self.bucket.variables | self.place

    def objects_of_jobs(self):
        return {key for key in self.bucket.objects(PREFIX) if "/j-" in key}

    def assert_no_key_is_shown(self):
        self.team.ggctl("debug", "bundle", "--out", "bundle.tar.gz")
        files = [*self.folder.glob("box*.log"), self.team.log_of("coordinator"), *self.team.state.rglob("*")]
        texts = [file.read_bytes() for file in files if file.is_file()]
        texts.append(gzip.decompress((self.folder / "bundle.tar.gz").read_bytes()))
        for secret in KEY_ID, SECRET, "X-Amz-":
            self.assertFalse(any(secret.encode() in text for text in texts), secret)


@CTest(label="cluster-rest", timeout=900)
class InBucket(BucketTest):
    def test_a_job_moves_from_the_disk_to_the_bucket_and_outlives_all_its_machines(self):
        self.team.open()
        self.submit(2, 9 * MIB)
        self.save(1)
        self.restart_coordinator(*FLAG)
        self.assertEqual(self.pull("checkpoint"), ["saves/1/shard-0", "saves/1/shard-1"])
        self.save(2)
        said = self.team.ggctl("admin", "snapshot", "--out", "snapshot")
        self.assertIn(f"It leaves 18.0 MiB of scripts, checkpoints and models in {FLAG[1]}", said)
        self.save(3)

        for name in "box0", "box1":
            self.team.kill(name)
        self.restore("snapshot", *FLAG, "--comeback-seconds", 1)
        for name in "box2", "box3":
            self.team.add_worker(name)
        self.team.await_log("run", "rank 1 finds saves/3/shard-0 saves/3/shard-1 and")
        self.finish()
        self.assertEqual(self.pull("model"), ["out/shard-0", "out/shard-1"])
        self.assertEqual(self.team.events("run", "UploadFailed"), [])
        self.assert_no_key_is_shown()

        typo = ("--files-bucket", f"s3://{NAME}/typo")
        self.assertRaisesRegex(Broken, "lacks blocks .* The files were in", self.restart_coordinator, *typo)
        self.restart_coordinator()
        self.assertIn("is in a bucket", self.team.ggctl("model", "pull", "run", code=None))
        self.restart_coordinator(*FLAG)
        foreign = min(self.objects_of_jobs()) + ".notes"
        self.bucket.rclone("copyto", self.team.project / "saver.py", self.bucket.remote(f"{PREFIX}/{foreign}"))
        self.team.ggctl("delete", "job", "run")
        wait_for(lambda: self.objects_of_jobs() == {foreign}, "the deletion", every=0.5)

    def test_a_vanished_block_is_sent_again_and_the_key_alone_recovers_the_files(self):
        self.team.open(*FLAG)
        self.order("keep")
        self.submit(1, 1000)
        self.save(1)
        (block,) = (key for key in self.objects_of_jobs() if not key.endswith("/record"))
        self.bucket.rclone("deletefile", self.bucket.remote(f"{PREFIX}/{block}"))
        self.save(2)
        self.finish()
        self.team.kill("coordinator")

        self.team.environment |= self.bucket.variables | {"AWS_ENDPOINT_URL": self.proxy.endpoint}
        listed = [line.split()[2] for line in self.team.ggctl("recover", f"s3://{NAME}").splitlines()[1:]]
        self.assertEqual(listed, ["checkpoint-000001-view-1", "checkpoint-000002-view-1", "model"])
        self.team.ggctl("recover", FLAG[1], "run")
        self.team.ggctl("recover", FLAG[1], "run", "--name", listed[1])
        for directory, path in ("model", "shard-0"), (listed[1], "saves/1/shard-0"):
            written = random.Random("out/shard-0" if directory == "model" else path).randbytes(1000)
            self.assertEqual((self.folder / directory / path).read_bytes(), written)

    def test_doctor_finds_a_key_that_may_no_longer_write(self):
        def bucket_check():
            output = self.team.ggctl("doctor", "-o", "json", code=None)
            document, _ = json.JSONDecoder().raw_decode(output)
            (check,) = (each for each in document["cluster"]["checks"] if each["name"] == "bucket")
            return check

        self.team.open(*FLAG)
        self.assertEqual(bucket_check()["result"], "ok")
        self.proxy.faults = {"PUT": [(403, error("AccessDenied"))] * 10}
        check = bucket_check()
        self.assertEqual(check["result"], "failed")
        self.assertIn("AccessDenied", str(check))

    def test_throttling_errors_in_a_200_corruption_and_pages(self):
        def corrupt(request):
            request.body = bytes(len(request.body))
            return request.forward()

        self.team.open(*FLAG)
        self.team.add_worker("box0")
        transient = [(503, error("SlowDown")), (200, error("InternalError")), (400, error("RequestTimeout"))]
        failed_key = b"<DeleteResult><Error><Key>k</Key><Code>InternalError</Code></Error></DeleteResult>"
        self.proxy.faults = {
            "PUT": [*transient, (403, error("AccessDenied")), corrupt, (200, b"")],
            "GET": [*transient, (400, error("ExpiredToken"))],
            "LIST": [*transient, (200, b"<ListBucketResult><Conte")],
            "POST": [(200, failed_key), Handler.forward, (501, error("NotImplemented"))],
        }
        self.team.shell(
            "run", "mkdir out; for n in $(seq 1010); do echo $n >out/$n; done", "--wait", model__output="out"
        )
        self.team.ggctl("model", "pull", "run")
        pulled = {file.name: file.read_text() for file in self.folder.glob("out/*")}
        self.assertEqual(pulled, {str(n): f"{n}\n" for n in range(1, 1011)})
        self.assertTrue(any("continuation-token" in path for _, path, _ in self.proxy.requests))

        # A worker's URL serves for one object, size and method.
        url = next(path for _, path, _ in self.proxy.requests if "content-length" in path)
        for method, path, body in ("PUT", url, b"other"), ("DELETE", url, None), ("GET", url.replace("?", "0?"), None):
            connection = http.client.HTTPConnection("127.0.0.1", self.proxy.server_port)
            self.addCleanup(connection.close)
            connection.request(method, path, body)
            self.assertEqual(connection.getresponse().status, 403, method)

        self.team.ggctl("delete", "job", "run")
        wait_for(lambda: not self.objects_of_jobs(), "the deletion", every=0.5)
        self.assertFalse(any(self.proxy.faults.values()))

    def test_keys_come_from_where_aws_looks_and_a_wrong_one_stops_the_start(self):
        def start(flag=FLAG, **variables):
            self.team.coordinator_variables = self.place | variables
            self.team.serve(*flag)
            self.team.kill("coordinator")

        self.assertRaisesRegex(Broken, "found no key", start)
        wrong = {"AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": "wrong"}
        self.assertRaisesRegex(Broken, "SignatureDoesNotMatch: it refuses", start, **wrong)
        self.assertRaisesRegex(Broken, "NoSuchBucket", start, ("--files-bucket", "s3://typo"), **self.bucket.variables)
        self.assertRaisesRegex(Broken, "write s3://BUCKET", start, ("--files-bucket", "gs://other"))

        aws = self.folder / "server/.aws"
        aws.mkdir()
        (aws / "credentials").write_text(
            f"\ufeff[lab]\r\naws_access_key_id={KEY_ID}\r\nAWS_SECRET_ACCESS_KEY = {SECRET} \r\n"
        )
        (aws / "config").write_text(
            f"[profile lab]\nservices = own\n[services own]\ns3 =\n  endpoint_url = {self.proxy.endpoint}"
        )
        self.proxy.faults["LIST"] = [
            (400, b"<Error><Code>AuthorizationQueryParametersError</Code><Region>eu-west-1</Region></Error>")
        ]
        # If the file's endpoint were missed, the request would end at this proxy, and not at AWS.
        start(AWS_PROFILE="lab", AWS_ENDPOINT_URL="", https_proxy=self.proxy.endpoint, no_proxy="127.0.0.1")
        self.assertIn("eu-west-1", self.proxy.requests[-1][1])

        token = self.folder / "token"
        token.write_text("a+token\n")
        key = {"AccessKeyId": KEY_ID, "SecretAccessKey": SECRET, "Expiration": "2099-01-01T00:00:00Z"}

        def assume_role(request):
            form = parse_qs(request.body.decode())
            assert (form["WebIdentityToken"], form["RoleArn"]) == (["a+token"], ["arn:role"])
            xml = "".join(f"<{name}>{value}</{name}>" for name, value in key.items())
            for name in "Credentials", "AssumeRoleWithWebIdentityResult", "AssumeRoleWithWebIdentityResponse":
                xml = f"<{name}>{xml}</{name}>"
            return 200, xml.encode()

        def serve_container(request):
            assert request.headers["Authorization"] == "a+token"
            return 200, json.dumps(key).encode()

        self.proxy.faults["POST"] = [assume_role]
        start(AWS_WEB_IDENTITY_TOKEN_FILE=str(token), AWS_ROLE_ARN="arn:role")
        self.proxy.faults["GET"] = [serve_container]
        start(AWS_CONTAINER_CREDENTIALS_FULL_URI=self.proxy.endpoint, AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=str(token))


@CTest(label="cluster-rest", timeout=900)
class FailingBucket(BucketTest):
    def test_the_last_whole_checkpoint_survives_a_kill_a_full_disk_and_a_refused_key(self):
        self.team.open(*FLAG)
        self.submit(1, 20 * MIB)
        self.save(1)

        has_first = threading.Event()

        def store(request):
            answer = request.forward()
            has_first.set()
            return answer

        def kill(request):
            has_first.wait(60)
            self.bucket.kill()
            return request.forward()

        self.proxy.requests.clear()
        self.proxy.faults["PUT"] = [store, kill, kill]
        self.order(2)
        self.await_event("check that it runs")

        self.bucket.start(is_full=True)
        self.await_event("is full")
        self.assertEqual(self.pull("checkpoint"), ["saves/1/shard-0"])

        self.bucket.kill()
        self.bucket.start(knows_key=False)
        self.await_event("refuses the coordinator's key")
        self.assertIn("refuses the coordinator's key", self.team.ggctl("checkpoint", "pull", "run", code=None))

        self.bucket.kill()
        self.bucket.start()
        self.await_save(2)
        sent = [path for _, path, status in self.proxy.requests if "content-length" in path and status == 200]
        self.assertEqual(len(sent), 3)
        self.assertEqual(self.team.status("run")["state"], "Running")
        self.assert_no_key_is_shown()
