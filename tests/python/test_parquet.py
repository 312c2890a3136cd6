# SPDX-License-Identifier: Apache-2.0
"""Parquet as the Hugging Face hub ships it, through ggctl and pyarrow."""

import importlib
import json
import os
import subprocess
import tarfile

import extra_libraries
import pytest

NAMES = ["row", "column", "square"]
IMAGE = {"_type": "Image"}
LABEL = {"_type": "ClassLabel", "names": NAMES}


class Download:
    """A directory of Parquet files. Only ggctl's children find pyarrow, and not the package gossipgrad."""

    def __init__(self, directory, libraries):
        self.directory = directory
        self.env = {**os.environ, "PYTHONPATH": libraries, "GOSSIPGRAD_CACHE_DIR": str(directory / "cache")}

    def write(self, name, columns, **features):
        table = importlib.import_module("pyarrow").table(columns)
        table = table.replace_schema_metadata({"huggingface": json.dumps({"info": {"features": features}})})
        path = self.directory / "set" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        importlib.import_module("pyarrow.parquet").write_table(table, path, row_group_size=7)

    def ggctl(self, *words):
        return subprocess.run(
            ["ggctl", *words], cwd=self.directory, env=self.env, capture_output=True, text=True, timeout=120
        )

    def inspect(self, path="set"):
        done = self.ggctl("data", "inspect", path, "-o", "json")
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    def hide_pyarrow(self):
        (self.directory / "pyarrow.py").write_text("raise ImportError('hidden')")
        self.env["PYTHONPATH"] = str(self.directory)


@pytest.fixture
def download(tmp_path, monkeypatch):
    libraries = extra_libraries.install("parquet")["PYTHONPATH"].split(":")[-1]
    monkeypatch.syspath_prepend(libraries)
    return Download(tmp_path, libraries)


def images(labels):
    """An image's last pixel is its label."""
    return [{"bytes": b"P5 4 4 255\n" + os.urandom(15) + bytes([label % 256]), "path": None} for label in labels]


def test_images_keep_their_labels_and_the_order_of_the_classes(download):
    for name, labels in (
        ("train-00000-of-00002", [0, 1, 2] * 100),
        ("train-00001-of-00002", [2, 2, 0]),
        ("validation-00000-of-00001", [1, 0, 2, 2]),
        ("test-00000-of-00001", [-1] * 5),
    ):
        download.write(f"data/{name}.parquet", {"image": images(labels), "label": labels}, image=IMAGE, label=LABEL)
    (download.directory / "csv.py").write_text("raise SystemExit('the current directory is on the path')")
    seen = download.inspect()
    assert (seen["format"], seen["task"], seen["classes"]) == ("parquet", "classes", NAMES)
    assert (seen["train"]["histogram"], seen["test"]["histogram"]) == ([101, 100, 102], [1, 1, 2])
    assert "test-00000-of-00001.parquet: is not used" in seen["warnings"][0]["message"]

    download.hide_pyarrow()  # The cache serves from here on.
    assert download.ggctl("data", "convert", "set", "shards").returncode == 0
    with tarfile.open(download.directory / "shards/train-000000.tar") as tar:
        members = [tar.extractfile(member).read() for member in tar]
    assert [image[-1] for image in members[::2]] == [int(label) for label in members[1::2]]


def test_the_path_chooses_among_columns_of_labels(download):
    labels = [0, 1, 2] * 4
    columns = {"img": images(labels), "fine_label": labels, "coarse_label": [label // 2 for label in labels]}
    for split in ("train", "test"):
        download.write(f"{split}-00000-of-00001.parquet", columns, img=IMAGE, fine_label=LABEL, coarse_label=LABEL)
    assert "any of the columns fine_label, coarse_label" in download.ggctl("data", "inspect", "set").stderr
    assert download.inspect("set/train-00000-of-00001.parquet#coarse_label")["test"]["histogram"] == [8, 4, 0]


def test_an_image_may_have_a_list_of_labels(download):
    columns = {"image": images(range(12)), "labels": [[0, 2], [], [2], [0]] * 3}
    for split in ("train", "test"):
        download.write(f"{split}/0000.parquet", columns, image=IMAGE, labels={"_type": "List", "feature": LABEL})
    seen = download.inspect()
    assert (seen["task"], seen["target_names"], seen["target_mean"]) == ("labels", NAMES, [0.5, 0, 0.5])


def test_a_table_of_numbers_is_read_as_a_csv_is(download):
    columns = {"id": [5, 9, 7, 3], "vector": [[1.0, 2.5]] * 4, "new": [True, False] * 2, "target": [0.5, 1.5] * 2}
    for split in ("train", "test"):
        download.write(f"{split}.parquet", columns)
    seen = download.inspect()
    assert (seen["task"], seen["features"]) == ("numbers", ["vector_0", "vector_1", "new"])
    assert (seen["mean"], seen["target_mean"]) == ([1, 2.5, 0.5], [1])
    download.write("test.parquet", {**columns, "new": [True, True, None, False]})
    assert "test.parquet: row 2, column new: the cell is empty" in download.ggctl("data", "inspect", "set").stderr


def test_directories_of_pyarrow_are_one_table(download):
    columns = {"a": [0.3 * i for i in range(20)], "year": [2020, 2021] * 10, "kind": ["EU", "NA", "NA", "SA"] * 5}
    table = importlib.import_module("pyarrow").table(columns)
    parquet = importlib.import_module("pyarrow.parquet")
    parquet.write_to_dataset(table, download.directory / "partitioned", partition_cols=["year"])
    for first in range(0, 20, 5):
        parquet.write_to_dataset(table.slice(first, 5), download.directory / "appended")
    parquet.write_table(table.slice(0, 0), download.directory / "appended" / f"{0:032}-0.parquet")
    for name in ("partitioned", "appended"):
        seen = download.inspect(name)
        assert (seen["features"], seen["classes"]) == (["a", "year"], ["EU", "NA", "SA"])
        assert seen["train"]["samples"] + seen["test"]["samples"] == 20


def test_the_hubs_partial_test_split_is_used(download):
    download.write("default/partial-train/0000.parquet", {"a": [1, 5, 9], "label": [0, 1, 0]})
    download.write("default/partial-test/0000.parquet", {"a": [2, 6], "label": [0, 1]})
    seen = download.inspect()
    assert (seen["held_out"], seen["train"]["samples"], seen["test"]["samples"]) == (False, 3, 2)


def test_the_index_of_pandas_is_neither_input_nor_answer(download):
    columns = {"a": [1, 5, 2, 7], "cost": [0.5, 1.5, 2.5, 0.1], "year": [1999, 2004, 1990, 2010]}
    table = importlib.import_module("pyarrow").table(columns, metadata={"pandas": '{"index_columns": ["year"]}'})
    importlib.import_module("pyarrow.parquet").write_table(table, download.directory / "t.parquet")
    seen = download.inspect("t.parquet")
    assert (seen["features"], seen["target_names"]) == (["a"], ["cost"])
    assert download.inspect("t.parquet#cost")["features"] == ["a"]


def test_nan_is_missing_and_images_are_known_by_their_content(download):
    download.write("train.parquet", {"a": [1, float("nan"), 3], "label": [0, 1, 0]})
    assert "row 1, column a: the cell is empty" in download.ggctl("data", "inspect", "set").stderr
    download.write("train.parquet", {"blob": [image["bytes"] for image in images([0, 1] * 5)], "label": [0, 1] * 5})
    assert download.inspect()["input_shape"][1:] == [4, 4]


def test_a_job_resumes_with_or_without_the_class_na_as_it_was_trained(download):
    def write(third):
        download.write("t.parquet", {"a": [0.3 * i for i in range(60)], "kind": ["EU", "SA", "EU", third] * 15})

    def run(epochs, *fields):
        sets = [f"--set={field}" for field in (f"train.epochs={epochs}", *fields)]
        return download.ggctl("local", "run", "-f", "job.yaml", *sets)

    (download.directory / "job.yaml").write_text("""\
apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata: {name: regions}
spec:
  model: {name: mlp, hidden: [4]}
  data: {format: parquet, path: set/t.parquet, bad_records: skip}
  train: {batch_size: 4}
  workers: {min: 1, max: 1}
""")
    write(None)  # Release 0.6.0 read NA as this null, so its checkpoint has the same data.
    assert run(1, "checkpoint.folder=without").returncode == 0
    write("NA")
    assert "set data.answer_columns: [kind]" in run(1).stderr
    assert run(1, "checkpoint.folder=with", "data.answer_columns=[kind]").returncode == 0
    for name, skips in ("without", True), ("with", False):
        (saved,) = (download.directory / name).iterdir()
        resumed = run(2, f"checkpoint.resume_from={saved}")
        assert resumed.returncode == 0, resumed.stderr
        assert ("15 row(s) are not used" in resumed.stdout + resumed.stderr) == skips


def test_a_refusal_says_what_to_do(download):
    download.write("train.parquet", {"a": [1, 5], "label": [0, 1]})
    (download.directory / "bad.parquet").write_bytes(b"PAR1 no footer PAR1")
    assert "download or save it again" in download.ggctl("data", "inspect", "bad.parquet").stderr
    download.hide_pyarrow()
    said = download.ggctl("init", "--data", "set", "--out", "-").stderr
    assert "pip install 'gossipgrad[parquet]'" in said
    assert f"ggctl data inspect '{download.directory}/set'" in said
