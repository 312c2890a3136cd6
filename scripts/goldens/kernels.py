# SPDX-License-Identifier: Apache-2.0
"""The cases of kernels/check/cases*.cc, which have the same names: one file for each family of ops. Tensors: y; dx0,
dx1, ... of the loss sum(dy * y); dNAME of the parameter NAME; NAME of a buffer after the step; inference where it differs from
y."""
import math

import torch
import torch.nn.functional as F

from goldens.tensors import fill, line

FOLDER = "tests/conformance/kernel/testdata"
FAMILIES = {}


def whole(shape, count):
    """Whole numbers below count."""
    return torch.arange(math.prod(shape)).mul(7).add(3).remainder(count).reshape(shape)


def case(family, name, function, *shapes, parameters=None, bound=1.0, centre=0.0, buffers=(), inference=None):
    """Inputs have `shapes`, filled within `bound` of `centre` unless they are tensors; `function` takes them and the parameters."""
    inputs = [s.double() if torch.is_tensor(s) else fill(f"x{i}", s, bound, centre) for i, s in enumerate(shapes)]
    weights = {key: fill(key, shape) for key, shape in (parameters or {}).items()}
    for t in [*inputs, *weights.values()]:
        t.requires_grad_()
    y = function(*inputs, *weights.values())
    lines = [f"case {name}", line("y", y)]
    if y.requires_grad:
        y.backward(fill("dy", tuple(y.shape)))
    lines += [line(f"dx{i}", t.grad) for i, t in enumerate(inputs) if t.grad is not None]
    lines += [line(f"d{key}", t.grad) for key, t in weights.items()]
    lines += [line(key, t) for key, t in buffers]
    if inference is not None:
        lines.append(line("inference", inference(*inputs, *weights.values())))
    FAMILIES.setdefault(family, []).extend(lines)


def convolution(name, shape, filters, kernel, pad=(0, 0, 0, 0), bias=True, groups=1, **options):
    """pad: top, left, bottom, right."""
    top, left, bottom, right = pad
    parameters = {"weight": (filters, shape[1] // groups, *kernel)}
    if bias:
        parameters["bias"] = (filters,)
    case("convolution", name, lambda x, *p: F.conv2d(F.pad(x, (left, right, top, bottom)), *p, groups=groups, **options), shape,
         parameters=parameters)


def convolutions():
    even = lambda n: (n, n, n, n)
    convolution("plain", (2, 3, 7, 6), 4, (3, 3))
    convolution("one_by_one", (3, 5, 4, 4), 6, (1, 1))
    convolution("one_channel", (1, 1, 12, 12), 20, (5, 5))
    convolution("one_pixel", (1, 8, 1, 1), 4, (1, 1))
    convolution("sliver", (1, 2, 1, 9), 3, (1, 3))
    convolution("stride_pad", (3, 4, 9, 7), 5, (3, 2), (1, 2, 1, 2), stride=(2, 1))
    convolution("stride_over_kernel", (2, 3, 10, 11), 4, (1, 1), stride=3)
    convolution("asymmetric_pad", (2, 3, 8, 9), 4, (3, 3), (0, 1, 2, 1), stride=2)
    convolution("pad_over_kernel", (1, 3, 4, 5), 2, (1, 1), even(2))
    convolution("pad_over_image", (1, 1, 2, 2), 2, (5, 5), even(3))
    convolution("dilation", (1, 2, 11, 10), 3, (3, 3), dilation=(2, 3))
    convolution("dilation_stride_pad", (2, 3, 10, 9), 4, (3, 2), (2, 1, 2, 1), dilation=2, stride=(1, 2))
    convolution("groups", (2, 6, 7, 7), 4, (3, 3), even(1), groups=2)
    convolution("groups_one_by_one", (3, 12, 5, 4), 9, (1, 1), groups=3)
    convolution("depthwise", (3, 5, 6, 8), 5, (3, 3), even(1), groups=5, stride=2)
    convolution("depthwise_twice", (1, 4, 7, 7), 8, (3, 3), groups=4)
    convolution("no_bias", (2, 4, 6, 6), 8, (3, 3), even(1), bias=False)
    convolution("whole_image", (2, 3, 5, 5), 7, (5, 5))
    convolution("long_kernel", (2, 4, 6, 11), 5, (1, 7), (0, 3, 0, 3))
    convolution("sixteen", (2, 16, 8, 8), 32, (3, 3), even(1))
    convolution("seventeen", (2, 17, 9, 9), 33, (3, 3), even(1))
    convolution("thirty_two", (3, 32, 14, 14), 32, (3, 3), even(1))
    convolution("stem", (1, 3, 33, 35), 16, (7, 7), even(3), stride=2)
    convolution("wide_image", (1, 2, 3, 300), 3, (3, 3), even(1))
    # Batches of whole vectors of samples.
    convolution("batch", (64, 2, 8, 8), 4, (3, 3))
    convolution("batch_pad", (32, 3, 9, 11), 5, (5, 3), (2, 1, 2, 1))
    convolution("batch_pad_unequal", (16, 2, 5, 19), 7, (2, 4), (1, 4, 1, 4))
    convolution("batch_pad_over_image", (16, 1, 2, 2), 2, (5, 5), even(4))
    convolution("batch_one_pixel", (16, 1, 1, 1), 1, (1, 1))


def products():
    def linear(name, shape, out, bias=True):
        parameters = {"weight": (out, shape[-1]), **({"bias": (out,)} if bias else {})}
        case("linear", name, F.linear, shape, parameters=parameters)

    linear("plain", (6, 37), 11)
    linear("one", (1, 1), 1)
    linear("batch_of_one", (1, 64), 10)
    linear("no_bias", (3, 16), 16, bias=False)
    linear("leading_dimensions", (3, 2, 5, 7), 4)
    linear("wide", (2, 100), 130)
    linear("one_feature", (5, 9), 1)
    linear("odd", (17, 33), 31)
    linear("batch", (64, 200), 100)

    def matmul(name, a, b, transpose_a=False, transpose_b=False):
        turned = lambda t, turn: t.transpose(-1, -2) if turn else t
        case("matmul", name, lambda x, y: turned(x, transpose_a) @ turned(y, transpose_b), a, b)

    matmul("plain", (2, 3, 4), (2, 4, 5))
    matmul("matrices", (3, 7), (7, 2))
    matmul("transpose_a", (2, 4, 3), (2, 4, 5), transpose_a=True)
    matmul("transpose_b", (2, 3, 4), (2, 5, 4), transpose_b=True)
    matmul("transpose_both", (3, 4, 3), (3, 5, 4), transpose_a=True, transpose_b=True)
    matmul("broadcast_a", (4, 5), (3, 5, 2))
    matmul("broadcast_b", (2, 3, 4, 5), (5, 6))
    matmul("broadcast_both", (2, 1, 3, 4), (1, 5, 4, 2))
    matmul("broadcast_transposed", (2, 3, 4, 5), (3, 6, 5), transpose_b=True)
    matmul("attention", (2, 3, 9, 8), (2, 3, 9, 8), transpose_b=True)
    matmul("attention_values", (2, 3, 9, 9), (2, 3, 9, 8))
    matmul("attention_wide", (3, 4, 50, 32), (3, 4, 50, 32), transpose_b=True)
    matmul("attention_wide_values", (3, 4, 50, 50), (3, 4, 50, 32))
    matmul("attention_shared_keys", (2, 4, 17, 16), (2, 1, 17, 16), transpose_b=True)
    matmul("attention_shared_values", (2, 4, 17, 17), (2, 1, 17, 16))
    matmul("broadcast_b_of_transposed", (2, 3, 5, 4), (5, 6), transpose_a=True)
    matmul("broadcast_a_transposed", (3, 1, 5, 4), (3, 2, 6, 5), transpose_a=True, transpose_b=True)
    matmul("vectors", (2, 1, 17), (2, 17, 1))
    matmul("outer", (1, 6, 1), (1, 1, 5))

    def embedding(name, shape, count, width):
        case("embedding", name, lambda x, w: F.embedding(x.long(), w), whole(shape, count), parameters={"weight": (count, width)})

    embedding("plain", (3, 5), 7, 4)
    embedding("one_row", (2, 3), 1, 5)
    embedding("width_one", (1, 2, 3), 11, 1)
    case("parameter", "plain", lambda p: p * 1, parameters={"value": (1, 3, 4)})
    case("parameter", "one", lambda p: p * 1, parameters={"value": (1,)})
    case("constant", "plain", lambda: fill("constant", (1, 5, 3)))


def pools():
    case_of = lambda name, function, shape, **options: case("pool", name, function, shape, **options)
    infinite = -math.inf
    average = lambda x, k, s, **o: F.avg_pool2d(x, k, s, count_include_pad=False, **o)
    include = lambda x, k, s, **o: F.avg_pool2d(x, k, s, count_include_pad=True, **o)
    case_of("max", lambda x: F.max_pool2d(x, 2, 2), (2, 5, 8, 9))
    case_of("max_overlapping", lambda x: F.max_pool2d(x, 3, 1), (1, 3, 6, 7))
    case_of("max_rectangle", lambda x: F.max_pool2d(x, (2, 3), (1, 2)), (3, 2, 7, 8))
    case_of("max_ceil", lambda x: F.max_pool2d(x, 3, 2, ceil_mode=True), (2, 3, 10, 8))
    case_of("max_pad", lambda x: F.max_pool2d(x, 3, 2, padding=1), (2, 3, 9, 9))
    case_of("max_pad_ceil", lambda x: F.max_pool2d(x, 3, 2, padding=1, ceil_mode=True), (3, 4, 8, 7))
    case_of("max_asymmetric_pad", lambda x: F.max_pool2d(F.pad(x, (0, 1, 0, 1), value=infinite), 3, 2), (2, 3, 8, 8))
    case_of("max_dilation", lambda x: F.max_pool2d(x, 2, 2, dilation=(2, 3), padding=1), (2, 3, 9, 10))
    case_of("max_seventeen", lambda x: F.max_pool2d(x, 3, 2, padding=1), (2, 17, 7, 7))
    case_of("max_one_pixel", lambda x: F.max_pool2d(x, 1, 1), (1, 3, 1, 1))
    case_of("max_negative", lambda x: F.max_pool2d(x, 3, 2, padding=1), (2, 3, 5, 5), centre=-2.0)
    case_of("max_stride_over_kernel_ceil", lambda x: F.max_pool2d(x, 2, 3, padding=1, ceil_mode=True), (1, 2, 5, 5))
    case_of("max_unequal_ceil", lambda x: F.max_pool2d(x, (3, 2), (2, 3), padding=(1, 0), ceil_mode=True), (2, 3, 10, 7))
    case_of("max_global", lambda x: F.max_pool2d(x, (5, 7)), (2, 3, 5, 7))
    case_of("average", lambda x: average(x, 2, 2), (2, 5, 8, 9))
    case_of("average_overlapping", lambda x: average(x, 3, 1), (3, 3, 6, 7))
    case_of("average_ceil", lambda x: average(x, 3, 2, ceil_mode=True), (2, 3, 10, 8))
    case_of("average_pad", lambda x: average(x, 3, 2, padding=1), (2, 3, 9, 9))
    case_of("average_pad_ceil", lambda x: average(x, (3, 2), 2, padding=(1, 0), ceil_mode=True), (1, 3, 8, 7))
    case_of("average_stride_over_kernel_ceil", lambda x: average(x, 2, 3, padding=1, ceil_mode=True), (1, 2, 5, 5))
    case_of("average_unequal_ceil", lambda x: average(x, (3, 2), (2, 3), padding=(1, 0), ceil_mode=True), (2, 3, 10, 7))
    case_of("average_include_pad", lambda x: include(x, 3, 2, padding=1), (2, 3, 9, 9))
    case_of("average_include_pad_ceil", lambda x: include(x, 3, 2, padding=1, ceil_mode=True), (2, 3, 8, 10))
    ones = lambda x: F.pad(torch.ones_like(x), (0, 1, 0, 1))
    case_of("average_asymmetric_pad", lambda x: F.avg_pool2d(F.pad(x, (0, 1, 0, 1)), 3, 2) / F.avg_pool2d(ones(x), 3, 2), (2, 3, 8, 8))
    case_of("average_asymmetric_include_pad", lambda x: F.avg_pool2d(F.pad(x, (0, 1, 0, 1)), 3, 2), (2, 3, 8, 8))
    case_of("average_seventeen", lambda x: average(x, 3, 2, padding=1), (2, 17, 7, 7))
    case_of("average_global", lambda x: F.avg_pool2d(x, (5, 7)), (2, 3, 5, 7))
    case_of("average_global_one_pixel", lambda x: F.avg_pool2d(x, 1), (1, 4, 1, 1))


def batch_norm(name, shape, epsilon=1e-5, momentum=0.1, **options):
    channels = shape[1:2]
    mean, variance = fill("running_mean", channels), fill("running_var", channels, 0.5, 1.0)
    case("batch_norm", name, lambda x, w, b: F.batch_norm(x, mean, variance, w, b, True, momentum, epsilon), shape,
         parameters={"weight": channels, "bias": channels}, buffers=[("running_mean", mean), ("running_var", variance)],
         inference=lambda x, w, b: F.batch_norm(x, mean, variance, w, b, False, momentum, epsilon), **options)


def normalizations():
    batch_norm("images", (4, 5, 6, 7), bound=2.0)
    batch_norm("vectors", (9, 11), bound=2.0)
    batch_norm("sequences", (3, 4, 5))
    batch_norm("one_channel", (3, 1, 4, 4))
    batch_norm("one_sample", (1, 6, 5, 5))
    batch_norm("seventeen", (2, 17, 3, 3))
    batch_norm("epsilon_momentum", (3, 4, 3, 2), epsilon=0.01, momentum=0.3)
    batch_norm("momentum_zero", (4, 3, 5), epsilon=0.5, momentum=0.0)
    batch_norm("momentum_one", (4, 3, 5), epsilon=0.5, momentum=1.0)
    batch_norm("two_values", (2, 1))
    batch_norm("batch", (64, 30))
    batch_norm("batch_of_images", (16, 20, 12, 12))
    batch_norm("far_from_zero", (3, 3, 4, 4), bound=0.5, centre=30.0)

    def layer_norm(name, shape, dimensions, affine=True, epsilon=1e-5, **options):
        last = shape[len(shape) - dimensions:]
        case("layer_norm", name, lambda x, *p: F.layer_norm(x, last, *p, eps=epsilon), shape,
             parameters={"weight": last, "bias": last} if affine else {}, **options)

    layer_norm("last", (2, 3, 8), 1)
    layer_norm("two_dimensions", (3, 3, 4, 5), 2)
    layer_norm("vectors", (1, 17), 1, bound=3.0)
    layer_norm("no_parameters", (3, 2, 9), 1, affine=False)
    layer_norm("epsilon", (2, 5, 4), 2, epsilon=0.1)
    layer_norm("far_from_zero", (2, 3, 16), 1, bound=0.5, centre=30.0)

    def lrn(name, shape, size, alpha, beta, bias, **options):
        case("lrn", name, lambda x: F.local_response_norm(x, size, alpha, beta, bias), shape, **options)

    lrn("five", (2, 7, 4, 3), 5, 0.5, 0.75, 1.0)
    lrn("three", (3, 8, 2, 2), 3, 1.0, 0.5, 2.0, bound=2.0)
    lrn("even_size", (2, 6, 3, 3), 4, 0.9, 0.75, 1.0)
    lrn("wider_than_channels", (1, 3, 4, 4), 9, 0.7, 0.75, 1.0)
    lrn("alexnet", (2, 17, 5, 5), 5, 1e-4, 0.75, 2.0, bound=20.0)
    lrn("one_channel", (1, 1, 3, 3), 1, 1.0, 1.0, 1.0)


def elementwise():
    def unary(name, function, shape=(3, 37), bound=4.0, **options):
        case("unary", name, function, shape, bound=bound, **options)

    unary("relu", F.relu)
    unary("relu_images", F.relu, (2, 17, 3, 5))
    unary("relu_one", F.relu, (1, 1))
    unary("leaky_relu", lambda x: F.leaky_relu(x, 0.1))
    unary("leaky_relu_negative", lambda x: F.leaky_relu(x, -0.5))
    unary("sigmoid", torch.sigmoid)
    unary("sigmoid_images", torch.sigmoid, (2, 17, 3, 5))
    unary("tanh", torch.tanh)
    unary("gelu", F.gelu)
    unary("gelu_tanh", lambda x: F.gelu(x, approximate="tanh"))
    unary("silu", F.silu)
    unary("hard_sigmoid", F.hardsigmoid)
    unary("hard_sigmoid_steep", lambda x: (0.2 * x + 0.5).clamp(0, 1))
    unary("hard_swish", F.hardswish)
    unary("clip", lambda x: x.clamp(-1, 2.5))
    unary("clip_above", lambda x: x.clamp(max=0.5))
    unary("clip_below", lambda x: x.clamp(min=-0.25))
    unary("erf", torch.erf)
    unary("exp", torch.exp)
    unary("sqrt", torch.sqrt, bound=1.0, centre=1.5)
    unary("square", lambda x: x.pow(2))
    unary("cube", lambda x: x.pow(3))
    unary("power_real", lambda x: x.pow(1.7), bound=1.0, centre=1.5)
    unary("power_quarters", lambda x: x.pow(-0.75), bound=1.0, centre=1.5)
    unary("power_half", lambda x: x.pow(2.5), bound=1.0, centre=1.5)
    unary("reciprocal", lambda x: x.pow(-1), bound=1.0, centre=2.0)
    unary("power_zero", lambda x: x.pow(0))
    unary("affine", lambda x: 1.25 * x - 0.5)
    unary("affine_images", lambda x: -2 * x + 3, (3, 5, 4, 1))

    operations = {"add": torch.add, "subtract": torch.sub, "multiply": torch.mul, "divide": torch.div}
    shapes = {"same": ((2, 3, 4, 5), (2, 3, 4, 5)), "channels": ((3, 5, 4, 3), (1, 5, 1, 1)),
              "broadcast_a": ((1, 3, 1, 2), (4, 3, 5, 2)), "broadcast_both": ((2, 1, 5), (1, 3, 1)),
              "fewer_dimensions": ((2, 3, 7), (7,)), "more_dimensions": ((4,), (3, 2, 4)), "scalar": ((3, 17), (1, 1)),
              "one": ((1, 1), (1, 1))}
    for operation, function in operations.items():
        centre = 2.5 if operation == "divide" else 0.0
        for name, (a, b) in shapes.items():
            case("binary", f"{operation}_{name}", function, a, b, centre=centre)


def rows():
    def softmax(name, shape, axis, log=False, **options):
        case("softmax", name, lambda x: (F.log_softmax if log else F.softmax)(x, axis), shape, **options)

    softmax("rows", (3, 10), 1, bound=4.0)
    softmax("last", (2, 3, 9), -1)
    softmax("channels", (2, 5, 3, 4), 1)
    softmax("middle", (3, 2, 7, 2), 2, bound=4.0)
    softmax("large", (3, 12), 1, bound=90.0)
    softmax("one_class", (2, 1), 1)
    softmax("log_rows", (3, 10), 1, log=True, bound=4.0)
    softmax("log_channels", (1, 5, 3, 4), 1, log=True)
    softmax("log_large", (3, 12), 1, log=True, bound=90.0)

    def reduce(name, shape, axes, mean=True, keep=True):
        case("reduce", name, lambda x: (torch.mean if mean else torch.sum)(x, axes, keepdim=keep), shape)

    reduce("mean_space", (2, 3, 4, 5), (2, 3))
    reduce("mean_space_dropped", (3, 3, 4, 5), (-1, -2), keep=False)
    reduce("mean_last", (3, 2, 17), (2,))
    reduce("mean_all", (2, 3, 4), (1, 2), keep=False)
    reduce("sum_channels", (2, 7, 3, 3), (1,), mean=False)
    reduce("sum_outer", (2, 3, 4, 5), (1, 3), mean=False, keep=False)
    reduce("sum_one", (1, 1, 1), (1,), mean=False)


def movers():
    case("reshape", "rows", lambda x: x.reshape(2, 12), (2, 3, 4))
    case("reshape", "rest", lambda x: x.reshape(3, 4, 2, 5), (3, 8, 5))
    case("reshape", "batch", lambda x: x.reshape(6, 4), (2, 3, 4))
    case("flatten", "images", lambda x: x.flatten(1), (3, 2, 4, 5))
    case("flatten", "from_two", lambda x: x.reshape(6, 20), (2, 3, 4, 5))
    case("flatten", "one_pixel", lambda x: x.flatten(1), (1, 7, 1, 1))
    for name, shape, order in [("matrix", (3, 7), (1, 0)), ("channels_last", (2, 3, 4, 5), (0, 2, 3, 1)),
                               ("heads", (2, 5, 3, 4), (0, 2, 1, 3)), ("reverse", (2, 3, 4), (2, 1, 0)),
                               ("as_it_is", (2, 3, 4), (0, 1, 2)), ("ones", (1, 3, 1, 4), (2, 3, 0, 1))]:
        case("transpose", name, lambda x: x.permute(order), shape)
    for name, axis, *shapes in [("channels", 1, (2, 3, 4, 4), (2, 5, 4, 4)), ("three", 1, (3, 1, 2, 3), (3, 2, 2, 3), (3, 17, 2, 3)),
                                ("last", -1, (2, 3, 4), (2, 3, 1)), ("middle", 2, (1, 2, 3, 4), (1, 2, 5, 4)), ("single", 1, (2, 3, 2, 2)),
                                ("batch", 0, (1, 5), (2, 5)), ("blocks", 1, (2, 16, 3, 3), (2, 32, 3, 3))]:
        case("concat", name, lambda *x: torch.cat(x, axis), *shapes)
    case("slice", "channels", lambda x: x[:, 1:4], (2, 5, 3, 4))
    case("slice", "every_second", lambda x: x[:, :, 1:8:2], (3, 2, 9))
    case("slice", "last", lambda x: x[..., 2:3], (2, 3, 4))
    case("slice", "batch", lambda x: x[1:3], (4, 5))
    case("slice", "all", lambda x: x * 1, (1, 6))
    case("pad", "space", lambda x: F.pad(x, (1, 2, 0, 3)), (2, 3, 4, 5))
    case("pad", "value", lambda x: F.pad(x, (2, 1, 1, 0), value=1.5), (3, 2, 3))
    case("pad", "channels", lambda x: F.pad(x, (0, 0, 0, 0, 4, 4)), (2, 8, 3, 3))
    case("pad", "batch", lambda x: F.pad(x, (0, 0, 1, 0)), (1, 4))
    case("pad", "nothing", lambda x: x * 1, (2, 3))
    case("expand", "space", lambda x: x.expand(2, 3, 4, 5), (2, 3, 1, 1))
    case("expand", "batch", lambda x: x.expand(4, 3, 5), (1, 3, 5))
    case("expand", "middle", lambda x: x.expand(2, 7, 3), (2, 1, 3))
    case("expand", "all", lambda x: x.expand(3, 5), (1, 1))
    case("expand", "nothing", lambda x: x * 1, (2, 3))
    case("expand", "batch_of_another", lambda x, like: x.expand(len(like), 3, 5) + 0 * like.sum(), (1, 3, 1), (4, 2))


def losses():
    def loss(name, shape, function):
        labels = torch.arange(shape[0]) * 3 % shape[1]
        z = fill("x0", shape, 4.0).requires_grad_()
        value = function(z, labels)
        value.backward()
        FAMILIES.setdefault("loss", []).extend([f"case {name}", line("loss", value), line("dx0", z.grad)])

    target = lambda z, labels: F.one_hot(labels, z.shape[1]).double()
    for name, shape in [("rows", (9, 7)), ("one_sample", (1, 10)), ("many_classes", (3, 40)), ("one_class", (2, 1))]:
        loss(f"softmax_{name}", shape, F.cross_entropy)
        loss(f"smoothed_{name}", shape, lambda z, labels: F.cross_entropy(z, labels, label_smoothing=0.1))
        loss(f"squared_{name}", shape, lambda z, labels: F.mse_loss(z, target(z, labels)))
        loss(f"binary_{name}", shape, lambda z, labels: F.binary_cross_entropy_with_logits(z, target(z, labels)))


def files():
    for part in [convolutions, products, pools, normalizations, elementwise, rows, movers, losses]:
        part()
    return FAMILIES
