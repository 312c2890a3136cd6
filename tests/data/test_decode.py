# SPDX-License-Identifier: Apache-2.0
"""Decoded pixels equal Pillow's, in the whole image and in any region."""
import random
import struct
import zlib

import numpy
import pytest
from images import encoded, picture, pillow_pixels
from PIL import Image

ADAM7 = [(0, 0, 8, 8), (4, 0, 8, 8), (0, 4, 4, 8), (2, 0, 4, 4), (0, 2, 2, 4), (1, 0, 2, 2), (0, 1, 1, 2)]


def check(tool, content, regions=8):
    expected = pillow_pixels(content)
    numpy.testing.assert_array_equal(tool.decode(content), expected)
    draw = random.Random(1)
    for _ in range(regions):
        top, bottom = sorted(draw.sample(range(expected.shape[0] + 1), 2))
        left, right = sorted(draw.sample(range(expected.shape[1] + 1), 2))
        region = tool.decode(content, region=[left, top, right - left, bottom - top])
        numpy.testing.assert_array_equal(region, expected[top:bottom, left:right])


def chunk(name, data):
    return struct.pack(">I", len(data)) + name + data + struct.pack(">I", zlib.crc32(name + data))


def png(color_type, depth, interlaced, before=b"", after=b""):
    """Pillow cannot write most of these."""
    draw = numpy.random.default_rng(depth)
    values = draw.integers(0, 1 << depth, (19, 21, {0: 1, 2: 3, 3: 1, 4: 2, 6: 4}[color_type]))
    values[:3] = 0
    rows = [row for x, y, dx, dy in (ADAM7 if interlaced else [(0, 0, 1, 1)]) for row in values[y::dy, x::dx]]
    bits = [(row.reshape(-1, 1) >> numpy.arange(depth)[::-1] & 1).astype("uint8") for row in rows]
    return b"".join([
        b"\x89PNG\r\n\x1a\n", chunk(b"IHDR", struct.pack(">IIBBBBB", 21, 19, depth, color_type, 0, 0, interlaced)),
        chunk(b"gAMA", struct.pack(">I", 100000)), chunk(b"PLTE", draw.bytes(3 << depth)) if color_type == 3 else b"",
        before, chunk(b"IDAT", zlib.compress(b"".join(b"\0" + numpy.packbits(row).tobytes() for row in bits))), after,
        chunk(b"IEND", b"")])


def exif(orientation, endian="<"):
    tags = Image.Exif()
    tags.endian = endian
    tags[0x010F], tags[0x0112] = "camera", orientation
    return tags.tobytes()


@pytest.mark.parametrize("size", [(131, 97), (64, 48), (3, 2), (1, 70)])
@pytest.mark.parametrize("options", [{}, {"progressive": True}, {"restart_marker_blocks": 3}], ids=str)
@pytest.mark.parametrize("mode, subsampling", [("RGB", 0), ("RGB", 1), ("RGB", 2), ("L", 0), ("CMYK", 0)])
def test_jpeg(tool, mode, subsampling, options, size):
    check(tool, encoded(picture(*size, mode), "JPEG", subsampling=subsampling, **options), regions=25)


def test_jpeg_ycck_and_rgb(tool):
    content = bytearray(encoded(picture(50, 40, "CMYK"), "JPEG"))
    content[content.index(b"Adobe") + 11] = 2  # the colour transform
    check(tool, bytes(content))
    check(tool, encoded(picture(50, 40), "JPEG", keep_rgb=True))


@pytest.mark.parametrize("interlaced", [False, True])
@pytest.mark.parametrize("color_type, depth", [(0, 1), (0, 2), (0, 4), (0, 8), (0, 16), (2, 8), (2, 16), (3, 1), (3, 2),
                                               (3, 4), (3, 8), (4, 8), (4, 16), (6, 8), (6, 16)])
def test_png(tool, color_type, depth, interlaced):
    check(tool, png(color_type, depth, interlaced))
    if color_type <= 3:
        transparency = chunk(b"tRNS", {0: bytes(2), 2: bytes(6), 3: b"\0\x80"}[color_type])
        check(tool, png(color_type, depth, interlaced, transparency))


@pytest.mark.parametrize("lossless", [False, True])
@pytest.mark.parametrize("mode", ["RGB", "RGBA"])
def test_webp(tool, mode, lossless):
    check(tool, encoded(picture(61, 47, mode), "WEBP", lossless=lossless))


@pytest.mark.parametrize("orientation", range(10))
@pytest.mark.parametrize("kind", ["JPEG", "PNG", "WEBP"])
def test_orientation(tool, kind, orientation):
    for endian in "<>":
        check(tool, encoded(picture(75, 41), kind, exif=exif(orientation, endian)))


def test_png_exif_after_the_pixels(tool):
    content = png(2, 8, False, after=chunk(b"eXIf", exif(6)[6:]))
    assert tool.decode(content).shape == (21, 19, 3)
    check(tool, content)


def test_animation(tool):
    frames = {"save_all": True, "append_images": [picture(30, 20).rotate(90)]}
    check(tool, encoded(picture(30, 20), "PNG", **frames))
    with pytest.raises(ValueError, match="animated WebP"):
        tool.decode(encoded(picture(30, 20), "WEBP", **frames))


@pytest.mark.parametrize("kind, options", [("JPEG", {}), ("JPEG", {"progressive": True}), ("PNG", {}), ("WEBP", {})])
def test_truncated(tool, kind, options):
    content = encoded(picture(90, 70), kind, **options)
    for length in [30, len(content) // 2, len(content) - 40]:
        with pytest.raises(OSError):
            pillow_pixels(content[:length])
        with pytest.raises(ValueError, match="truncated"):
            tool.decode(content[:length], region=[0, 0, 1, 1])


def test_harmless_flaws(tool):
    jpeg = encoded(picture(90, 70), "JPEG")
    check(tool, jpeg + b"trailer")
    check(tool, jpeg[:-2] + bytes(16))  # no end marker
    check(tool, jpeg.replace(b"\xff\xda", b"junk\xff\xda", 1))
    check(tool, png(2, 8, False)[:-12])  # no IEND


@pytest.mark.parametrize("kind", ["GIF", "BMP", "TIFF", "AVIF"])
def test_other_formats_are_named(tool, kind):
    with pytest.raises(ValueError, match=f"{kind} is not supported"):
        tool.decode(encoded(picture(16, 16), kind))
