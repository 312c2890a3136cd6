# SPDX-License-Identifier: Apache-2.0
"""scripts/images-to-idx converts every visible file, or names those that it cannot."""

import gzip
import pathlib
import struct
import subprocess
import tempfile
import unittest
import zlib

SCRIPT = pathlib.Path(__file__).resolve().parents[5] / "scripts/images-to-idx"


def shape_on_transparency(grey):
    """A PNG of two pixels of one grey; only the first is opaque."""
    header = struct.pack(">IIBBBBB", 2, 1, 8, 4, 0, 0, 0)
    pixels = zlib.compress(bytes((0, grey, 255, grey, 0)))
    content = b"\x89PNG\r\n\x1a\n"
    for chunk in (b"IHDR" + header, b"IDAT" + pixels, b"IEND"):
        content += struct.pack(">I", len(chunk) - 4) + chunk + struct.pack(">I", zlib.crc32(chunk))
    return content


class ImagesToIdx(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.root = pathlib.Path(directory.name)
        self.write("train/black/0.png", shape_on_transparency(0))
        self.write("train/white/nested/0.png", shape_on_transparency(255))
        self.write("test/white/0.png", shape_on_transparency(255))

    def write(self, name, content):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_bytes(content)

    def convert(self):
        command = [SCRIPT, self.root, self.root / "out"]
        return subprocess.run(command, capture_output=True, text=True, timeout=30, check=False)

    def test_shapes_survive_and_hidden_names_are_no_classes(self):
        self.write("train/.ipynb_checkpoints/0.png", b"")
        self.assertIn("classes: 0 black, 1 white", self.convert().stdout)
        images = gzip.decompress((self.root / "out/train-images-idx3-ubyte.gz").read_bytes())
        self.assertEqual(images[16:], bytes((0, 255, 255, 0)))

    def test_every_file_that_is_not_converted_is_named(self):
        names = ("train/black/1.jpg", "train/loose.png", "test/white/notes.txt")
        for name in names:
            self.write(name, b"\xff\xd8\xff")
        result = self.convert()
        self.assertEqual(result.returncode, 1)
        for words in (*names, "ggctl init --data"):
            self.assertIn(words, result.stderr)
        self.assertFalse((self.root / "out").exists())
