# SPDX-License-Identifier: Apache-2.0
"""Data sets laid out as they are published, through ggctl. An image's last pixel is its true class."""

import io
import json
import os
import pathlib
import random
import shutil
import subprocess
import tarfile
import tempfile
import unittest

from gg_cluster import BIN, PATIENCE
from test_real_data import npy

CLASSES = ["ant", "bee", "cat"]


class LayoutTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.rng = random.Random(1)

    def write(self, name, content):
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content.encode() if isinstance(content, str) else content)

    def image(self, label):
        return b"P5 8 8 255\n" + self.rng.randbytes(63) + bytes([label])

    def fill(self, pattern, numbers):
        return [pattern.format(i=i, k=i % 3, c=CLASSES[i % 3], p=i % 2 + 1) for i in numbers]

    def images(self, pattern, numbers=range(30)):
        for i, name in zip(numbers, self.fill(pattern, numbers), strict=True):
            self.write(name, self.image(i % 3))

    def rows(self, pattern, numbers=range(30)):
        return "".join(self.fill(pattern + "\n", numbers))

    def shard(self, name, key="{i}", labels=(0, 1, 2), mode="w"):
        self.write(name, "")
        with tarfile.open(self.folder / name, mode) as tar:
            for i, stem in sorted(enumerate(self.fill(key, range(30))), key=lambda item: item[1]):
                for ending, content in ((".cls", b"%d" % labels[i % 3]), (".jpg", self.image(i % 3))):
                    info = tarfile.TarInfo(stem + ending)
                    info.size = len(content)
                    tar.addfile(info, io.BytesIO(content))

    def arrays(self, pattern, labels, scale=1, width=1):
        rows = len(labels) // width
        self.write(pattern.format("x"), npy((rows, 64), [self.rng.random() * scale for _ in range(rows * 64)]))
        self.write(pattern.format("y"), npy((rows, width), labels))

    def ggctl(self, *words, code=0):
        env = {**os.environ, "GOSSIPGRAD_CACHE_DIR": str(self.folder / ".cache")}
        done = subprocess.run(
            [BIN / "ggctl", *words], cwd=self.folder, env=env, capture_output=True, text=True, timeout=60 * PATIENCE
        )
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def expect(self, path, sizes=None, warning=None, classes=None, test_path=None):
        more = ["--set", f"data.test_path={test_path}"] if test_path else []
        seen = json.loads(self.ggctl("data", "inspect", path, "-o", "json", *more).stdout)
        said = "\n".join(f"{each['message']}; {each['remedy']}" for each in seen["warnings"])
        self.assertRegex(said.replace(f"{self.folder}/", ""), warning or "^$")
        if sizes:
            self.assertEqual((seen["train"]["samples"], seen["test"]["samples"]), sizes)
        if classes:
            self.assertEqual(seen["classes"], classes)
        return seen

    def expect_true_labels(self, path, sizes=(27, 3), classes=CLASSES, warning=None):
        seen = self.expect(path, sizes, warning, classes)
        self.ggctl("data", "convert", path, ".shards")
        pairs = []
        for shard in (self.folder / ".shards").glob("*.tar"):
            with tarfile.open(shard) as tar:
                members = [tar.extractfile(member).read() for member in tar]
            pairs += [sorted(pair, key=len) for pair in zip(members[::2], members[1::2], strict=True)]
        shutil.rmtree(self.folder / ".shards")
        self.assertEqual([int(label) - image[-1] for label, image in pairs], [0] * sum(sizes))
        return seen

    def refused(self, path, message):
        self.assertRegex(self.ggctl("data", "inspect", path, code=2).stderr.replace(f"{self.folder}/", ""), message)


class Tables(LayoutTest):
    def test_every_way_to_save_a_table_gives_the_same_labels(self):
        self.images("d/images/{i:03}.jpg")
        clean = "file_name,label\n" + self.rows("{i:03}.jpg,{c}")
        shuffled = self.rng.sample(self.fill("{i},{c}", range(30)), 30)
        for content in (
            clean,
            clean.replace(",", ";").replace("\n", "\r\n").encode("utf-8-sig"),
            clean.replace(",", "\t").encode("utf-16"),
            clean.replace("\n", ",,\r"),
            "Données, 2024\n\n" + clean,
            "sep=|\n" + clean.replace(",", " | "),
            '"Class","note","Image"\n' + self.rows('"{c}","a, ""b""\nc","C:\\old\\images\\{i:03}.JPG"'),
            ",id,breed\n" + "".join(f"{index},{row}\n" for index, row in enumerate(shuffled)),
            self.rows("images/{i:03}.jpg {c}"),
            "id,label\n" + self.rows("{i}.0,\u00a0{c}"),
            self.rows('{{"label": "{c}", "file_name": "./images/{i:03}.jpg", "box": [1, 2]}}'),
            "image,ant,bee,cat\n" + "".join(f"{i},{i % 3 == 0:d},{i % 3 == 1:d},{i % 3 == 2:d}\n" for i in range(30)),
        ):
            with self.subTest(content[:50]):
                self.write("d/labels.csv", content)
                self.assertEqual(self.expect_true_labels("d")["skipped"]["count"], 0)

    def test_numbers_are_in_the_order_of_their_values(self):
        self.images("d/{i}.jpg")
        self.write("d/list.txt", "".join(f"{i}.jpg {['2', '09', '1.0e+01'][i % 3]}\n" for i in range(30)))
        self.expect_true_labels("d", classes=["2", "9", "10"])

    def test_names_and_labels_with_spaces(self):
        self.images("d/my photo {i}.jpg")
        self.write("d/labels.txt", self.rows("my photo {i}.jpg {c}").replace("bee", "big bee"))
        self.expect_true_labels("d", classes=["ant", "big bee", "cat"])

    def test_a_table_in_each_split(self):
        for split, numbers in (("train", range(30)), ("test", range(9))):
            self.images(f"d/{split}/{{i}}.jpg", numbers)
            self.write(f"d/{split}/metadata.csv", "file_name,label\n" + self.rows("{i}.jpg,{c}", numbers))
        self.expect_true_labels("d", (30, 9))
        self.expect("d/train", (30, 9), test_path="d/test")
        self.expect("d/train/metadata.csv", (30, 9), test_path="d/test/metadata.csv")

    def test_a_competition_with_unlabelled_tests_of_the_same_names(self):
        self.images("d/train/train/{i}.jpg")
        self.images("d/test/{i}.jpg", range(90))
        self.write("d/labels.csv", "id,breed\n" + self.rows("{i},{c}", range(31)))
        self.write("d/sample_submission.csv", "id,breed\n" + self.rows("{i},ant", range(90)))
        self.expect_true_labels("d", warning=r"1 row\(s\) name no image.*line 32.*\n90 test image")

    def test_parts_with_a_table_of_many_columns(self):
        self.images("d/HAM_images_part_{p}/ISIC_{i}.jpg")
        self.write("d/HAM_metadata.csv", "lesion_id,image_id,dx,age\n" + self.rows("L{i},ISIC_{i},{c},{i}.5"))
        self.refused("d", "lesion_id, dx, age; set data.path to d/HAM_metadata.csv#COLUMN")
        self.assertEqual(self.expect("d/HAM_metadata.csv#age")["task"], "numbers")
        self.refused("d/HAM_metadata.csv#sex", "has no column sex")
        self.expect_true_labels("d/HAM_metadata.csv#dx")
        self.ggctl("init", "--data", "d/HAM_metadata.csv#dx", "--model", "mlp", "--out", "job.yaml")
        result = self.ggctl("local", "run", "-f", "job.yaml", "--set", "train.epochs=2", "-o", "json")
        self.assertEqual(json.loads(result.stdout)["class_names"], CLASSES)

    def test_a_table_for_the_validation_split_of_class_directories(self):
        self.images("d/train/{c}/images/{i}.jpg")
        self.images("d/val/images/{i}.jpg", range(9))
        self.images("d/test/images/{i}.jpg", range(9))
        self.write("d/val/val_annotations.txt", self.rows("{i}.jpg\t{c}\t0\t0\t9\t9", range(9)))
        self.write("d/train/ant/ant_boxes.txt", "0.jpg\t0\t0\t9\t9\n")
        self.assertEqual(self.expect_true_labels("d", (30, 9))["skipped"]["count"], 10)

    def test_published_splits_of_class_directories(self):
        train, test = range(21), range(21, 30)
        for name, files in {
            "lists": {"meta/train.txt": self.rows("{c}/{i}", train), "meta/test.txt": self.rows("{c}/{i}", test)},
            "one-list": {"val.txt": self.rows("images/{c}/{i}.jpg {k}", test)},
            "column": {"all.csv": "path,is_valid\n" + self.rows("{i}.jpg,False", train) + self.rows("{i}.jpg,1", test)},
            "ids": {
                "images.txt": self.rows("10{i} {c}/{i}.jpg"),
                "train_test_split.txt": self.rows("10{i} 1", train) + self.rows("10{i} 0", test),
            },
        }.items():
            with self.subTest(name):
                self.images(name + "/images/{c}/{i}.jpg")
                for file, content in files.items():
                    self.write(f"{name}/{file}", content)
                self.expect_true_labels(name, (21, 9))
                self.expect(name + "/images", (27, 3), "test.txt is not used" if name == "lists" else None)

    def test_the_job_chooses_among_folds(self):
        self.images("d/images/{c}/{i}.jpg")
        for fold, train, test in ((1, range(21), range(21, 30)), (2, range(6, 30), range(6))):
            self.write(f"d/labels/train{fold}.txt", self.rows("{c}/{i}.jpg", train))
            self.write(f"d/labels/test{fold}.txt", self.rows("{c}/{i}.jpg", test))
        self.expect("d", (27, 3), "train1.txt.*train2.txt.*set data.path to the table")
        self.expect("d/labels/train2.txt", (24, 6))
        self.expect("d/labels/train2.txt", (15, 9), "9 image.*in both", test_path="d/labels/test1.txt")

    def test_a_table_that_contradicts_the_directories_is_named(self):
        self.images("d/clinic{p}/{i}.jpg")
        self.write("d/metadata.csv", "file_name,label\n" + self.rows("clinic{p}/{i}.jpg,{c}"))
        self.expect("d", warning="set data.path to d/metadata.csv")
        self.expect_true_labels("d/metadata.csv")

    def test_a_comment_is_no_header(self):
        self.images("d/images/pet_{i}.jpg")
        self.write("d/annotations/list.txt", "#ID: 1:37 Class ids\n" + self.rows("pet_{i} {k} {p} 1"))
        self.refused("d", "any of the columns 2, 3, 4")
        self.expect_true_labels("d/annotations/list.txt#2", classes=["0", "1", "2"])

    def test_a_stray_list_is_no_split(self):
        self.images("d/{c}/{i}.jpg")
        self.write("d/test_errors.txt", self.rows("{c}/{i}.jpg", range(6)))
        self.expect("d", (27, 3), "test_errors.txt: lists images, and is not used")
        self.expect("d", (24, 6), test_path="d/test_errors.txt")

    def test_labels_and_numbered_splits_among_other_tables(self):
        self.images("d/img/{i}.jpg")
        self.write("d/attributes.csv", "image,kind,age\n" + self.rows("{i}.jpg,{c},{i}"))
        self.write("d/credits.csv", "image,owner\n" + self.rows("{i}.jpg,owner{p}"))
        self.write("d/list_eval_partition.txt", "".join(f"{i}.jpg {(i >= 21) + (i >= 24)}\n" for i in range(30)))
        seen = self.expect_true_labels("d/attributes.csv#kind", (21, 6), warning="^3 validation image")
        tables = [table.split("/")[-1] for table in seen["tables"]]
        self.assertEqual(tables, ["attributes.csv#kind (labels)", "list_eval_partition.txt (split)"])

    def test_placeholders_are_no_test_labels(self):
        self.images("d/img/{i}.jpg")
        for split, label, numbers in (
            ("train", "{k}", range(21)),
            ("val", "{k}", range(21, 27)),
            ("test", -1, (27, 28, 29)),
        ):
            self.write(f"d/{split}.csv", "file,label\n" + self.rows(f"{{i}},{label}", numbers))
        self.expect_true_labels("d", (21, 6), ["0", "1", "2"])

    def test_the_remedy_for_classes_below_groups_works(self):
        self.images("d/site{p}/images/{c}/{i}.jpg")
        command = self.ggctl("data", "inspect", "d", code=2).stderr.split("there: ")[1]
        subprocess.run(command, shell=True, cwd=self.folder / "d", check=True)
        self.expect_true_labels("d/labels.csv")

    def test_what_is_wrong_with_a_table(self):
        self.images("d/{i}.jpg")
        clean = "file,label\n" + self.rows("{i}.jpg,{c}")
        for content, message in (
            (clean + "1.jpg,cat\n", "line 3 and .*line 32 both give a label, bee and cat"),
            (clean + "1.jpg,bee, large\n", "line 32: has 3 cells"),
            (clean + '1.jpg,"bee\n', "line 32: a quotation mark"),
            (clean.replace("ant", "0.5"), 'line 2: "0.5" in column label is no class'),
            ("file,label\nother.jpg,ant\n", "name none of the images"),
            (self.rows("{i}.jpg,{c}", range(9)), "only 9 samples.*set data.path to d/labels.csv"),
        ):
            with self.subTest(message):
                self.write("d/labels.csv", content)
                self.refused("d", message)
        self.expect("d/labels.csv", (8, 1), r"21 image\(s\) are not used")
        for label, warning in (("Ant", "letter case"), ("NaN", "no table labels")):
            self.write("d/labels.csv", clean.replace("ant", label, 2))
            self.expect("d", warning=warning)
        self.write("d/labels.csv", clean.replace("ant", "ant bee", 2))
        seen = self.expect("d")
        self.assertEqual((seen["task"], seen["task_is_ambiguous"], seen["target_names"]), ("labels", True, CLASSES))
        self.write("d/labels.csv", clean.replace("ant", "atn", 1))
        self.expect("d", warning='only one sample: "atn"')
        self.write("d/labels.csv", clean.replace("ant", "caf\u00e9", 5).replace("ant", "cafe\u0301"))
        self.expect("d", warning="Unicode form")
        self.write("d/labels.csv", clean.replace("ant", "\u00c4pfel", 5).replace("ant", "\u00e4pfel"))
        self.expect("d", warning="letter case")
        # Bus, decomposed as macOS may store it, and squirrel; and two Greek letters.
        for one, other in (("\u30cf\u3099\u30b9", "\u30ea\u30b9"), ("\u0394", "\u03b4")):
            self.write("d/labels.csv", clean.replace("ant", one, 5).replace("ant", other))
            self.expect("d")


class NumberTables(LayoutTest):
    def test_a_table_goes_from_init_to_predictions_that_are_no_formulas(self):
        names = ["=SUM(A1)", "-1", "@caf\u00e9"]
        rows = "".join(f"{names[i % 3]},{i * 7 % 61},{i % 3}.{i}\n" for i in range(60))
        self.write("=t.csv", ("label,id,size\n" + rows).encode("cp1252"))
        self.refused("=t.csv", "line 4: is not text in UTF-8.*data.encoding")
        self.ggctl("init", "--data", "=t.csv", "--encoding", "cp1252", "--workers", "1")
        self.write("job.yaml", (self.folder / "job.yaml").read_text().encode("utf-16"))
        run = ("local", "run", "-f", "job.yaml", "--set", "model.output=m.onnx")
        self.write("=t.csv", ("label,id,user_id\n" + rows).encode("cp1252"))
        self.ggctl(*run)
        lines = self.ggctl("model", "predict", "m.onnx", "=t.csv", "--encoding", "cp1252").stdout.splitlines()
        self.assertEqual(
            [line.split(",")[:2] for line in lines[1:4]],
            [["'=t.csv: line 2", "'=SUM(A1)"], ["'=t.csv: line 3", "-1"], ["'=t.csv: line 4", "'@caf\u00e9"]],
        )
        self.assertIn("(60 samples)", self.ggctl("model", "evaluate", "m.onnx", "=t.csv", "--encoding=cp1252").stdout)

    def test_predict_reads_a_directory_of_parts(self):
        rows = [f"{i * 7 % 61}.5,{CLASSES[i % 3]}\n" for i in range(60)]
        for part, own in enumerate((rows[:40], [], rows[40:])):
            self.write(f"d/train/part-{part}.csv", "size,label\n" + "".join(own))
        self.ggctl("init", "--data", "d/train", "--workers", "1")
        self.ggctl("local", "run", "-f", "job.yaml", "--set", "model.output=m.onnx")
        lines = self.ggctl("model", "predict", "m.onnx", "d/train").stdout.splitlines()
        self.assertEqual(len(lines), 61)
        self.assertIn("part-2.csv: line 2,", lines[41])
        self.write("d/test/part-0.csv", "size\n1.5\n")
        self.assertIn("several splits", self.ggctl("model", "predict", "m.onnx", "d", code=2).stderr)

    def test_a_job_that_leaves_its_columns_open_only_resumes(self):
        self.write("t.csv", "label,id,size\n" + "".join(f"{i % 3},{i * 7 % 61},{i % 3}.{i}\n" for i in range(60)))
        self.ggctl("init", "--data", "t.csv", "--workers", "1")
        run = ("local", "run", "-f", "job.yaml", "--set")
        self.ggctl(*run, "train.epochs=2", "--set", "checkpoint.folder=saved")
        lines = (self.folder / "job.yaml").read_text().splitlines(keepends=True)
        self.write("job.yaml", "".join(line for line in lines if "_columns" not in line))
        refused = self.ggctl(*run, "train.epochs=3", code=2).stderr
        self.assertIn("data.answer_columns: [label] and data.ignored_columns: [id]", refused)
        (saved,) = (self.folder / "saved").iterdir()
        self.ggctl(*run, "train.epochs=3", "--set", f"checkpoint.resume_from={saved}")


class Checks(LayoutTest):
    def test_ordinary_layouts_are_silent(self):
        for names in (
            ["bullet_train", "test_tube", "train"],
            ["mask", "no_mask", "valid"],
            ["class_1", "class_2", "class_3"],
            ["bullet_train/a", "bus/a", "test_tube/a"],
        ):
            with self.subTest(names):
                shutil.rmtree(self.folder / "d", ignore_errors=True)
                for k, name in enumerate(names):
                    self.images(f"d/d/d/d/d/d/{name}/{{i}}.bmp", range(k, 30, 3))
                self.write("d/README.txt", "text")
                self.write("d/history.csv", "epoch,loss\n" + self.rows("{i},{p}"))
                for stray in ("mean", "std"):
                    self.write(f"d/{stray}.npy", npy((1,), [0]))
                seen = self.expect_true_labels("d", classes=[name.split("/")[0] for name in names])
                self.assertEqual(seen["skipped"]["count"], 4)

    def test_directories_that_are_no_classes(self):
        for number, (patterns, warning) in enumerate(
            (
                (["part_{p}"], "parts of a download"),
                (["images", "masks"], "images and their masks"),
                (["{c}/images", "{c}/masks"], "images and their masks"),
                (["{c}", "test"], "test does not look like a class"),
                (["{c}", "again/{c}"], "class again looks like a copy"),
            )
        ):
            with self.subTest(patterns):
                for pattern in patterns:
                    self.images(f"{number}/{pattern}/{{i}}.jpg")
                self.expect(str(number), warning=warning)

    def test_splits_under_other_names(self):
        for train, test in (("a/pets", "a/validation-pets"), ("b/train/images", "b/validation/images")):
            self.images(train + "/{c}/{i}.jpg")
            self.images(test + "/{c}/{i}.jpg", range(9))
            self.write(train + "/../annotations/0.xml", "<a/>")
            self.expect_true_labels(train[0], (30, 9))
        self.images("c/{c}/train_{i}.jpg")
        self.images("c/{c}/test_{i}.jpg", range(9))
        self.expect("c", warning="named test_. are trained on")

    def test_masks_beside_their_images(self):
        self.images("d/{c}/{i}.png")
        self.images("d/{c}/{i}_mask.png")
        self.expect("d", warning="looks like the mask of 0.png")

    def test_the_remedy_for_splits_inside_classes_works(self):
        self.images("d/{c}/train/{i}.jpg")
        self.images("d/{c}/test/{i}.jpg", range(9))
        remedy = self.expect("d", warning="look like splits")["warnings"][0]["remedy"]
        subprocess.run(remedy.split(": ")[1], shell=True, cwd=self.folder / "d", check=True)
        self.expect_true_labels("d", (30, 9))

    def test_copies_under_other_names(self):
        self.images("d/train/{c}/{i}.jpg")
        self.images("d/test/{c}/{i}.jpg")
        shutil.copy(self.folder / "d/train/ant/3.jpg", self.folder / "d/test/ant/other.jpg")
        self.expect("d", warning="d/test/ant/other.jpg equals d/train/ant/3.jpg")
        shutil.copytree(self.folder / "d/train/bee", self.folder / "d/train/wasp")
        self.expect("d", warning="equal samples have different labels")

    def test_a_job_refuses_a_leak(self):
        self.images("d/train/{c}/{i}.jpg")
        shutil.copytree(self.folder / "d/train", self.folder / "d/test")
        self.ggctl("init", "--data", "d", "--out", "job.yaml")
        run = ("local", "run", "-f", "job.yaml", "--workers", "1", "--set", "train.epochs=1")
        refused = self.ggctl(*run, code=2)
        self.assertIn("which would make the test result too good", " ".join((refused.stdout + refused.stderr).split()))
        self.ggctl(*run, "--set", "data.path=d/train", "--set", "data.test_path=d/train")

    def test_a_leak_in_a_set_that_is_only_sampled(self):
        self.images("d/train/{c}/{i}.jpg", range(6000))
        self.images("d/test/{c}/{i}.jpg", range(300))
        self.expect("d")
        for name in self.fill("{c}/{i}.jpg", range(5970, 6000)):
            shutil.copy(self.folder / "d/train" / name, self.folder / "d/test" / name)
        for _ in ("checked", "cached"):
            self.expect("d", warning="test samples are also training samples")

    def test_a_small_remainder_is_refused(self):
        self.images("d/{c}/{i}.jpg", range(6))
        for name in self.fill("d/{c}/{i}.heic", range(30)):
            self.write(name, "x")
        self.refused("d", "only 6 samples would be used, and 30 left out.*convert")

    def test_labels_of_shards_and_arrays_alike(self):
        for train, test, warning in (
            ((0, 1, 2), (0, 1, 2), None),
            ((1, 2, 3), (1, 2, 3), None),
            ((0, 1, 2), (1, 2, 3), "no training sample has: 3"),
            ((0, 1, 2), (0, 0, 0), "only 1 of 3 classes"),
            ((1, 1, 1), (1, 1, 1), "all training samples have the label 1"),
            ((5, 70, 900), (5, 70, 900), r"901 classes \(898 empty\)"),
        ):
            with self.subTest(warning):
                for split, labels in (("train", train), ("test", test)):
                    self.shard(f"shards/{split}-0.tar", labels=labels)
                    self.arrays(f"arrays/{split}/{{}}.npy", labels * 10)
                self.expect("shards", (30, 30), warning)
                self.expect("arrays", (30, 30), warning)

    def test_all_commands_and_the_job_warn_of_the_scale(self):
        self.arrays("d/{}_train.npy", [0, 1] * 10)
        self.arrays("d/{}_test.npy", [0, 1] * 10, scale=255)
        for command in (
            "data inspect d",
            "init --data d --out j",
            "validate -f j",
            "local run -f j --set train.epochs=2",
        ):
            self.assertIn("the splits differ in scale", self.ggctl(*command.split()).stderr)

    def test_labels_that_become_targets(self):
        self.arrays("counts/{}.npy", range(100))
        self.assertEqual(self.expect("counts")["task"], "numbers")
        warned = self.ggctl("data", "inspect", "counts", "--set", "data.task=classes").stderr
        self.assertIn("100 classes (0 empty) for 100 samples", warned)
        self.arrays("signs/{}.npy", [-1, 1] * 20)
        self.expect("signs", warning="look like class labels.*row 0 is -1")
        self.arrays("hole/{}.npy", [0, 1, 1, 0] * 20 + [0, 0], width=2)
        self.expect("hole", warning="look like class labels.*row 40 is not one-hot")
        self.arrays("tags/{}.npy", [0, 1, 1, 1] * 20, width=2)
        self.expect("tags")
        self.assertIn("loss: binary-cross-entropy", self.ggctl("init", "--data", "tags", "--out", "-").stdout)

    def test_every_shard_is_used_or_named(self):
        self.shard("part/train-0-of-2.tar")
        self.refused("part", "only 1 of the 2 shards.*braces")
        self.expect("part/train-{0..0}-of-2.tar")
        self.write("tables/train-00000-of-00002.parquet", "PAR1")
        self.refused("tables", "only 1 of the 2 shards.*remove -of-N")
        self.shard("d/train/0.tar.gz", mode="w:gz")
        self.shard("d/train/more/0.tgz", key="{c}.{i}", mode="w:gz")
        self.shard("d/val/deep/0.tar", key="a_jpg.rf.{i}")
        self.expect_true_labels("d", (60, 30), ["0", "1", "2"])
        self.shard("d/holdout-0.tar")
        self.shard("d/train/1.tar.xz", mode="w:xz")
        self.assertEqual(self.expect("d", (60, 30), r"holdout-0.tar.*\n.*1.tar.xz")["skipped"]["count"], 2)
