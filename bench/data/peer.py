# SPDX-License-Identifier: Apache-2.0
# mypy: disable-error-code="import-not-found,import-untyped"
"""torchvision's side of scripts/bench data, on one thread, with the protocol of side.py. It also makes the images."""
import json
import pathlib
import sys
import time
from typing import Any

import numpy
import PIL.Image
import torch
import torchvision
from torchvision import transforms
from torchvision.transforms import v2

MEAN, STDDEV = (0.485, 0.456, 0.406), (0.229, 0.224, 0.225)
# Width and height. Most of ImageNet has 500 pixels on the longer side.
SIZES = [(500, 375)] * 7 + [(500, 333)] * 4 + [(375, 500)] * 2 + [(333, 500), (500, 400), (400, 300), (300, 225),
                                                                  (200, 150), (640, 480), (800, 600)]


def generate(directory: pathlib.Path, count: int) -> None:
    """Noise with the 1/f spectrum of photographs, in files of about 110 kB like ImageNet's."""
    random = numpy.random.default_rng(1)
    for i in range(count):
        width, height = SIZES[i % len(SIZES)]
        frequency = numpy.hypot(numpy.fft.fftfreq(height)[:, None], numpy.fft.rfftfreq(width))
        spectrum = numpy.fft.rfft2(random.normal(size=(3, height, width)))
        spectrum /= (frequency + 0.004) ** numpy.array([random.uniform(1.45, 2.0), 2.0, 2.0])[:, None, None]
        planes = numpy.fft.irfft2(spectrum, (height, width))
        planes *= numpy.array([50, 14, 14])[:, None, None] / planes.std(axis=(1, 2), keepdims=True)
        image = PIL.Image.merge("YCbCr", [PIL.Image.fromarray(p) for p in (planes + 128).clip(0, 255).astype("uint8")])
        image.save(directory / f"{i}.jpg", quality=96, subsampling="4:2:0" if i % 4 == 3 else "4:4:4")


def geometry(module: Any, train: bool) -> list[Any]:
    if train:
        return [module.RandomResizedCrop(224), module.RandomHorizontalFlip()]
    return [module.Resize(256), module.CenterCrop(224)]


def decode_tensor(file: str) -> Any:
    return torchvision.io.decode_image(file, mode="RGB")


def seconds(loader: str, train: bool, files: list[str]) -> float:
    if loader == "pil":
        load = torchvision.datasets.folder.pil_loader
        steps = [*geometry(transforms, train), transforms.ToTensor(), transforms.Normalize(MEAN, STDDEV)]
        transform = transforms.Compose(steps)
    else:
        load = decode_tensor
        steps = [*geometry(v2, train), v2.ToDtype(torch.float32, scale=True), v2.Normalize(MEAN, STDDEV)]
        transform = v2.Compose(steps)
    start = time.thread_time()
    for file in files:
        transform(load(file))
    return time.thread_time() - start


def answer(request: dict[str, Any]) -> dict[str, Any]:
    if request["op"] == "versions":
        return {"torchvision": torchvision.__version__, "pillow": PIL.__version__}
    if request["op"] == "generate":
        generate(pathlib.Path(request["directory"]), request["count"])
        return {}
    torch.manual_seed(request["epoch"])
    return {"seconds": seconds(request["loader"], request["train"], request["files"])}


if __name__ == "__main__":
    torch.set_num_threads(1)
    for line in sys.stdin:
        print(json.dumps(answer(json.loads(line))), flush=True)
