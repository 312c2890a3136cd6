# SPDX-License-Identifier: Apache-2.0
"""Generated images, and the pixels that Pillow gives for a file."""
import io

import numpy
from PIL import Image, ImageOps


def picture(width, height, mode="RGB"):
    """Patches of colour under noise, so that a shift by one pixel shows."""
    random = numpy.random.default_rng([width, height])
    coarse = Image.frombytes("CMYK", (6, 5), random.bytes(120)).resize((width, height))
    values = (numpy.asarray(coarse) + random.integers(-40, 40, (height, width, 4))).clip(0, 255).astype("uint8")
    if mode in ("CMYK", "RGBA"):
        return Image.frombytes(mode, (width, height), values.tobytes())
    return Image.fromarray(values[..., :3]).convert(mode)


def encoded(image, kind, **options):
    file = io.BytesIO()
    image.save(file, kind, **options)
    return file.getvalue()


def composited(rgba):
    alpha = numpy.asarray(rgba)[..., 3].astype(int)
    light = (alpha * numpy.asarray(rgba.convert("L"))).sum() > 192 * alpha.sum()
    background = Image.new("RGB", rgba.size, "black" if light else "white")
    background.paste(rgba, mask=rgba)
    return numpy.asarray(background)


def pillow_pixels(content):
    """With our two departures: transparency is composited, and 16-bit grey is scaled where Pillow clips it."""
    image = ImageOps.exif_transpose(Image.open(io.BytesIO(content)))
    if image.mode in ("I;16", "I;16B"):
        values = numpy.asarray(image)
        alpha = 255 * (values != image.info.get("transparency", -1))
        image = Image.fromarray(numpy.dstack([values >> 8, alpha]).astype("uint8"))
    if image.has_transparency_data:
        return composited(image.convert("RGBA"))
    return numpy.asarray(image.convert("RGB"))
