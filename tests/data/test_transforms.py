# SPDX-License-Identifier: Apache-2.0
"""Transforms equal torchvision's for the parameters that we drew, and the parameters have its distributions."""
import itertools

import numpy
import pytest
import torch
from images import encoded, picture
from torchvision import transforms
from torchvision.transforms import functional

SIZES = [(500, 375), (97, 131), (64, 48), (33, 34), (20, 25), (300, 7)]
JITTER = [functional.adjust_brightness, functional.adjust_contrast, functional.adjust_saturation, functional.adjust_hue]
DRAWS = 4000


def flipped(image, params):
    image = functional.hflip(image) if params["x"]["flip"] else image
    return functional.vflip(image) if params["y"]["flip"] else image


def box(params):
    return [params[axis][key] for key in ("box_start", "box_size") for axis in "yx"]


def window(image, params, padding, height, width):
    top, left = (params[axis]["window_start"] + padding for axis in "yx")
    padded = functional.pad(image, padding)
    assert 0 <= top <= padded.height - height and 0 <= left <= padded.width - width
    return functional.crop(padded, top, left, height, width)


def check(tool, image, data, train, reference, levels, samples=1, planar=False):
    """`reference(params)` is the image that torchvision makes."""
    planes = functional.pil_to_tensor(image).numpy()
    content, request = (planes.tobytes(), {"pixels": planes.shape}) if planar else (encoded(image, "PNG"), {})
    for sample in range(samples):
        ours, params = tool.transform(content, data=data, train=train, id=sample, **request)
        expected = functional.pil_to_tensor(reference(params)).numpy()
        assert ours.shape == expected.shape
        difference = numpy.rint(ours * 255) - expected
        assert abs(difference).max() <= levels, params
        assert abs(difference.mean()) < 0.3


@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("train", [False, True])
@pytest.mark.parametrize("data, steps, levels", [
    ({"resize": [40, 56]}, [transforms.Resize((40, 56))], 1),
    ({"resize": [37]}, [transforms.Resize(37), transforms.CenterCrop(37)], 1),
    ({"resize": [73], "center_crop": [64]}, [transforms.Resize(73), transforms.CenterCrop(64)], 1),
    ({"resize": [21], "center_crop": [24, 30]}, [transforms.Resize(21), transforms.CenterCrop((24, 30))], 1),
    ({"center_crop": [31, 28]}, [transforms.CenterCrop((31, 28))], 0),
    ({"center_crop": [30], "grayscale": True}, [transforms.CenterCrop(30), transforms.Grayscale()], 0),
])
def test_fixed(tool, size, train, data, steps, levels):
    image = picture(*size)
    check(tool, image, data, train, lambda _: transforms.Compose(steps)(image), levels)


@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("mode, planar", [("RGB", False), ("RGB", True), ("L", True), ("CMYK", True)])
def test_random_resized_crop(tool, size, mode, planar):
    image = picture(*size, mode)
    data = {"random_resized_crop": [40, 52], "flip": "both"}
    check(tool, image, data, True, lambda p: flipped(functional.resized_crop(image, *box(p), [40, 52]), p), 1,
          samples=8, planar=planar)


@pytest.mark.parametrize("planar", [False, True])
@pytest.mark.parametrize("padding", [0, 4, 40])
def test_padded_random_crop(tool, padding, planar):
    image = picture(35, 32)
    data = {"random_crop": [30, 32], "padding": [padding], "flip": "horizontal"}
    check(tool, image, data, True, lambda p: flipped(window(image, p, padding, 30, 32), p), 0, 20, planar)
    check(tool, image, data, False, lambda _: functional.center_crop(image, [30, 32]), 0, 1, planar)
    small = functional.resize(image, 30)
    data["resize"] = [30]
    check(tool, image, data, True, lambda p: flipped(window(small, p, padding, 30, 32), p), 1, 5, planar)


def test_images_are_scaled_to_cover(tool):
    image = picture(20, 25)
    large = functional.resize(image, 40)
    check(tool, image, {"random_crop": [40]}, True, lambda p: window(large, p, 0, 40, 40), 1, 5)
    for data in [{"random_crop": [40]}, {"random_resized_crop": [40]}]:
        check(tool, image, data, False, lambda _: functional.center_crop(large, 40), 1)
    check(tool, image, {}, True, lambda _: functional.center_crop(functional.resize(image, 64), [48, 64]), 1)


@pytest.mark.parametrize("mode", ["RGB", "L"])
@pytest.mark.parametrize("amounts", [[0.9, 0, 0], [0, 0.9, 0], [0, 0, 1.5], [0, 0, 0, 0.5], [0.4, 0.4, 0.4, 0.1]])
def test_color_jitter(tool, mode, amounts):
    image = picture(120, 90, mode)

    def reference(params):
        result = image
        for kind, factor in params["jitter"]:
            result = JITTER[kind](result, factor)
        return result
    check(tool, image, {"color_jitter": amounts}, True, reference, 1, 12, planar=True)


def test_imagenet_test_recipe(tool):
    image = picture(500, 333)
    ours, _ = tool.transform(encoded(image, "PNG"), data={"preset": "imagenet"}, train=False, id=0)
    expected = transforms.Compose([transforms.Resize(256), transforms.CenterCrop(224), transforms.ToTensor(),
                                   transforms.Normalize((0.485, 0.456, 0.406), (0.229, 0.224, 0.225))])(image)
    numpy.testing.assert_allclose(ours, expected, atol=1.01 / 255 / 0.224)


def draw(tool, data, width, height):
    torch.manual_seed(0)
    return tool.ask(op="draw", data=data, train=True, epoch=0, width=width, height=height, count=DRAWS)["params"]


def assert_same_distributions(ours, theirs):
    """Kolmogorov-Smirnov on each column, at a level of about 1e-5."""
    for a, b in zip(numpy.sort(ours, axis=0).T, numpy.sort(theirs, axis=0).T, strict=True):
        at = numpy.concatenate([a, b])
        assert abs(a.searchsorted(at, "right") - b.searchsorted(at, "right")).max() < 2.5 * (2 * DRAWS) ** 0.5


@pytest.mark.parametrize("size", [(500, 375), (9, 11), (600, 70), (30, 900)])
@pytest.mark.parametrize("scale, ratio", [((0.08, 1), (3 / 4, 4 / 3)), ((0.6, 0.9), (0.5, 3))])
def test_distribution_of_random_resized_crop(tool, size, scale, ratio):
    ours = draw(tool, {"random_resized_crop": [8], "crop_scale": scale, "crop_ratio": ratio}, *size)
    image = torch.empty(1, size[1], size[0])
    theirs = [transforms.RandomResizedCrop.get_params(image, scale, ratio) for _ in ours]
    assert_same_distributions([box(p) for p in ours], theirs)


def test_distribution_of_random_crop_and_flips(tool):
    ours = draw(tool, {"preset": "cifar", "flip": "both"}, 34, 32)
    theirs = [transforms.RandomCrop.get_params(torch.empty(1, 40, 42), (32, 32))[:2] for _ in ours]
    assert_same_distributions([[p[axis]["window_start"] + 4 for axis in "yx"] for p in ours], theirs)
    flips = [(p["x"]["flip"], p["y"]["flip"]) for p in ours]
    for outcome in itertools.product([False, True], repeat=2):
        assert flips.count(outcome) / DRAWS == pytest.approx(0.25, abs=0.03)


def test_distribution_of_color_jitter(tool):
    ours = [p["jitter"] for p in draw(tool, {"color_jitter": [0.4, 1.5, 0.2, 0.1]}, 8, 8)]
    jitter = transforms.ColorJitter(0.4, 1.5, 0.2, 0.1)
    theirs = [jitter.get_params(jitter.brightness, jitter.contrast, jitter.saturation, jitter.hue) for _ in ours]
    assert_same_distributions([[kind for kind, _ in steps] + [f for _, f in sorted(steps)] for steps in ours],
                              [[*order.tolist(), *factors] for order, *factors in theirs])
