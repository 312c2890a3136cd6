# SPDX-License-Identifier: Apache-2.0
"""Decoded pixels equal Pillow's, in the whole image and in any region."""
import io
import random
import struct
import zlib

import numpy
import pytest
import tifffile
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


def bmp(bits, colors=0, header=40, height=19, masks=(), compression=0, gap=0):
    draw = numpy.random.default_rng(bits)
    compression = 3 if masks else compression
    info = struct.pack(f"<IiiHHI12xI4x{len(masks)}I", header, 21, height, 1, bits, compression, colors, *masks)
    info = info.ljust(header, b"\0") + draw.bytes(4 * colors) + bytes(gap)
    rows = draw.bytes((21 * bits + 31) // 32 * 4 * abs(height) + gap)
    return struct.pack("<2s8xI", b"BM", 14 + len(info)) + info + rows


def tiff(bands, dtype, planarconfig="contig", **options):
    values = numpy.random.default_rng(bands).integers(0, 1 << 16, (37, 41, bands)).astype(dtype)
    if planarconfig == "separate":
        values = values.transpose(2, 0, 1)
    file = io.BytesIO()
    tifffile.imwrite(file, values.squeeze(), planarconfig=planarconfig if bands > 1 else None, **options)
    return file.getvalue()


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


@pytest.mark.parametrize("size", [(61, 47), (1, 3)])
@pytest.mark.parametrize("mode", ["1", "L", "P", "RGB", "RGBA"])
@pytest.mark.parametrize("kind", ["BMP", "GIF"])
def test_bmp_and_gif(tool, kind, mode, size):
    check(tool, encoded(picture(*size, mode), kind))


@pytest.mark.parametrize("options", [{}, {"height": -19}, {"gap": 6}, {"header": 56}, {"header": 124}], ids=str)
def test_bmp_headers(tool, options):
    for bits, colors in [(1, 2), (4, 16), (8, 256), (24, 0), (32, 0)]:
        check(tool, bmp(bits, colors, **options))
    for alpha in [0, 0xff000000]:
        check(tool, bmp(32, masks=(0xff0000, 0xff00, 0xff, alpha), **options))


@pytest.mark.parametrize("greys", [(255, 0), (40, 200), (0, 0), (255, 255), (0, 128), range(255, -1, -1)], ids=str)
def test_bmp_grey_palettes(tool, greys):
    content = bytearray(bmp(1 if len(greys) == 2 else 8, len(greys)))
    content[54:54 + 4 * len(greys)] = b"".join(bytes([grey, grey, grey, 0]) for grey in greys)
    check(tool, bytes(content))


@pytest.mark.parametrize("options", [{"interlace": False}, {"transparency": 3}, {"include_color_table": True}], ids=str)
def test_gif_frame_and_canvas(tool, options):
    content = encoded(picture(61, 47).quantize(20), "GIF", comment="text", **options)
    check(tool, content)
    moved = content.replace(b",\0\0\0\0=", b",\5\0\2\0=")
    check(tool, moved)
    check(tool, moved[:6] + struct.pack("<HH", 80, 70) + moved[10:])


@pytest.mark.parametrize("mode", ["L", "RGB"])
def test_pgm_and_ppm(tool, mode):
    content = encoded(picture(61, 47, mode), "PPM")
    check(tool, content)
    check(tool, content.replace(b"\n", b"\n# a comment that is longer than the signature\n", 1))
    for first in [b"\n", b" ", b"#", b"5"]:
        check(tool, content.replace(b"255\n", b"255\n" + first, 1))


@pytest.mark.parametrize("mode, compression", [
    *((mode, compression) for mode in ["1", "L", "LA", "P", "PA", "RGB", "RGBA", "RGBX", "CMYK"]
      for compression in ["raw", "packbits", "tiff_lzw", "tiff_adobe_deflate", "lzma", "zstd"]),
    *((mode, "jpeg") for mode in ["L", "RGB", "YCbCr", "CMYK"]),
    ("YCbCr", "tiff_lzw"), ("1", "tiff_ccitt"), ("1", "group3"), ("1", "group4")])
def test_tiff(tool, mode, compression):
    check(tool, encoded(picture(61, 47, mode), "TIFF", compression=compression, strip_size=2000))


@pytest.mark.parametrize("bands, dtype, photometric, extra", [
    (1, "uint8", "miniswhite", None), (1, "uint16", "minisblack", None), (2, "uint8", "minisblack", [2]),
    (3, "uint8", "rgb", None), (3, "uint16", "rgb", None), (4, "uint8", "rgb", [1]), (4, "uint16", "rgb", [2]),
    (4, "uint16", "separated", None)])
def test_tiff_layouts(tool, bands, dtype, photometric, extra):
    kind = {"photometric": photometric, "extrasamples": extra}
    expected = pillow_pixels(tiff(bands, dtype, **kind))
    for layout in [{}, {"tile": (16, 32)}, {"tile": (256, 256)}, {"byteorder": ">", "bigtiff": True},
                   {"compression": "zlib", "predictor": True, "rowsperstrip": 5}]:
        for planes in ["contig", "separate"]:
            numpy.testing.assert_array_equal(tool.decode(tiff(bands, dtype, planes, **kind, **layout)), expected)


@pytest.mark.parametrize("orientation", range(1, 9))
def test_tiff_orientation(tool, orientation):
    for mode in ["RGB", "YCbCr"]:
        check(tool, encoded(picture(75, 41, mode), "TIFF", compression="tiff_lzw", tiffinfo={0x0112: orientation}))


@pytest.mark.parametrize("compression", ["jpeg", "group3", "group4", "packbits", "tiff_lzw", "tiff_adobe_deflate"])
def test_tiff_strip_that_ends_early(tool, compression):
    mode = "1" if "group" in compression else "RGB"
    file = io.BytesIO(encoded(picture(61, 47, mode), "TIFF", compression=compression))
    counts = tifffile.TiffFile(file).pages[0].tags["StripByteCounts"]
    counts.overwrite(counts.value[0] // 2)
    with pytest.raises(ValueError, match="corrupt TIFF"):
        tool.decode(file.getvalue())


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
    for kind in ["PNG", "GIF", "TIFF"]:
        check(tool, encoded(picture(30, 20), kind, **frames))
    with pytest.raises(ValueError, match="animated WebP"):
        tool.decode(encoded(picture(30, 20), "WEBP", **frames))


@pytest.mark.parametrize("kind, options", [("JPEG", {}), ("JPEG", {"progressive": True}), ("PNG", {}), ("WEBP", {}),
                                           ("BMP", {}), ("GIF", {}), ("TIFF", {}), ("PPM", {})])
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


REFUSED = {
    "AVIF": encoded(picture(16, 16), "AVIF"), "16-bit BMP": bmp(16), "compressed BMP": bmp(8, 256, compression=1),
    "other than BGR": bmp(32, masks=(0xff, 0xff00, 0xff0000)), "not in the palette": bmp(8, 100),
    "floating-point": tiff(1, "float32"), "signed": tiff(1, "int16"), "32-bit": tiff(1, "uint32"),
    "13 bands": tiff(13, "uint16", photometric="minisblack"), "colour space": tiff(3, "uint8", photometric="cielab"),
    "other than 255": b"P5 1 1 65535\n12", "plain-text": b"P2 1 1 255\n12\n", "PBM": b"P4 1 1\n\0"}


@pytest.mark.parametrize("reason", REFUSED)
def test_other_kinds_are_named(tool, reason):
    with pytest.raises(ValueError, match=reason):
        tool.decode(REFUSED[reason])
