// SPDX-License-Identifier: Apache-2.0
// The part of the field table about the data set and its transforms.
#include <vector>

#include "core/spec/schema_fields.h"
#include "core/spec/schema_table.h"
#include "core/spec/transforms.h"

namespace gg::internal {

std::vector<Field> DataFields() {
  constexpr FieldRange kSide = From(1, kMaxTransformSide);
  constexpr double kMaxScale = 1e18;  // Its square is still a float.
  constexpr double kMaxMib = 1 << 30;
  return {
      Choice(
          "spec.data.format", GG_REF(data.format),
          {"auto", "image-folder", "webdataset", "npy", "csv", "parquet", "idx", "cifar10",
           "cifar100", "synthetic"},
          "Dataset format (docs/formats/datasets.md). auto: recognised from the files. "
          "image-folder: images in one directory per class, or with a table of labels. webdataset: "
          "tar "
          "shards, local or over HTTP(S). npy: NumPy .npy or .npz arrays. csv: a table of numbers. "
          "parquet: as on the Hugging Face hub. idx: MNIST-like "
          "files, plain or gzip. cifar10, cifar100: the binary versions. synthetic: seeded "
          "random images, no files."),
      Text("spec.data.path", GG_REF(data.path),
           "Dataset directory or file. For image-folder also a table of labels. `FILE#COLUMN` "
           "names a "
           "table's column of answers. For webdataset also an http(s) URL, or a pattern with "
           "braces such as `train-{000..127}.tar`. A relative path is resolved against the job "
           "file's directory. Every worker needs the same files at this path. Not used by "
           "synthetic."),
      Text("spec.data.test_path", GG_REF(data.test_path),
           "The test set, if it is not under `path`. Takes the same forms as `path`. For "
           "image-folder, webdataset, csv and parquet only."),
      Float("spec.data.holdout", GG_REF(data.holdout), "", Above(0, 0.9),
            "Fraction of the samples that becomes the test set if the data has none. They are "
            "chosen by `train.seed`."),
      FloatOrList("spec.data.mean", GG_REF(data.mean), From(-kMaxScale, kMaxScale),
                  "Subtracted from each input value, after pixels are scaled to 0..1. One number, "
                  "or a list with one per channel. At the default, `transform.preset` decides. "
                  "`ggctl data inspect` measures it."),
      FloatOrList("spec.data.stddev", GG_REF(data.stddev), Above(0, kMaxScale),
                  "Each input value is divided by this after `mean` is subtracted. One number, or "
                  "a list with one per channel. At the default, `transform.preset` decides. May "
                  "also be written `std`."),
      Choice(
          "spec.data.task", GG_REF(data.task), {"auto", "classes", "numbers", "labels"},
          "What a sample's answer is. classes: one of several. numbers: values to predict. labels: "
          "any number of labels. auto: as the data and `model.loss` suggest."),
      Text("spec.data.label_separator", GG_REF(data.label_separator),
           "What stands between the labels of one cell of a table. auto: recognised where a sample "
           "may have several labels. none: a cell is one label."),
      Text("spec.data.encoding", GG_REF(data.encoding),
           "Encoding of a table's text, by a name that `iconv -l` lists, such as windows-1252. "
           "Empty = UTF-8, or what a byte-order mark says."),
      Words("spec.data.answer_columns", GG_REF(data.answer_columns),
            "The columns of a table that hold the answer, such as `[price]`. A `#COLUMN` in `path` "
            "wins. `ggctl init` fills this in."),
      Words("spec.data.ignored_columns", GG_REF(data.ignored_columns),
            "The columns of a csv or parquet table that are no inputs, such as `[id]`. All other "
            "columns of numbers are inputs."),
      Text("spec.data.split_column", GG_REF(data.split_column),
           "The column of a table of images that gives the split by 0, 1 and 2, or by true and "
           "false. A column with names of splits needs no mention."),
      FloatOrList("spec.data.target_mean", GG_REF(data.target_mean), From(-kMaxScale, kMaxScale),
                  "Subtracted from each target of a regression. One number, or a list with one per "
                  "target. The test loss and the written model keep the data's units."),
      FloatOrList(
          "spec.data.target_stddev", GG_REF(data.target_stddev), Above(0, kMaxScale),
          "Each target of a regression is divided by this after `target_mean` is subtracted. "
          "One number, or a list with one per target."),
      Choice("spec.data.exchange", GG_REF(data.exchange), {"ring", "epoch", "none"},
             "Whether samples move between workers. ring: each worker passes the batch it just "
             "used to the previous worker and receives one from the next, so that every worker "
             "sees all the data. epoch: the whole shard moves to the previous worker once per "
             "epoch. none: each worker keeps its shard."),
      Int("spec.data.limit_train", GG_REF(data.limit_train), "samples", From(0, kMaxCount),
          "Use only N training samples, chosen as `subset` says. 0 = all."),
      Int("spec.data.limit_test", GG_REF(data.limit_test), "samples", From(0, kMaxCount),
          "Use only N test samples, chosen as `subset` says. 0 = all."),
      Choice("spec.data.subset", GG_REF(data.subset), {"auto", "first", "stratified"},
             "Which samples `limit_train` and `limit_test` keep. first: the first N, which omits "
             "classes if the files are sorted by class. stratified: a seeded choice from every "
             "class. auto: first for idx, cifar10, cifar100 and synthetic; stratified for the "
             "other formats."),
      Ints("spec.data.shape", GG_REF(data.shape), "channels, height, width", From(1, 16384),
           "Shape of one sample. Used by synthetic only. If omitted, lists in `mean` and `stddev` "
           "give the number of channels."),
      Int("spec.data.classes", GG_REF(data.classes), "classes", From(2, 1000000),
          "Number of classes: labels are 0 .. classes-1. Used by idx and synthetic; the other "
          "formats take it from the data."),
      Int("spec.data.train_samples", GG_REF(data.train_samples), "samples", From(1, 1e9),
          "Size of the training set. Used by synthetic only."),
      Int("spec.data.test_samples", GG_REF(data.test_samples), "samples", From(1, 1e9),
          "Size of the test set. Used by synthetic only."),
      Int("spec.data.memory_mib", GG_REF(data.memory_mib), "MiB", From(0, kMaxMib),
          "Memory in which each worker keeps the encoded records of its shard. Records that do "
          "not fit are read from the source again. 0 = an eighth of the worker's memory limit, at "
          "most 1024."),
      Int("spec.data.cache_mib", GG_REF(data.cache_mib), "MiB", From(0, kMaxMib),
          "Disk space for webdataset shards that a worker fetches over HTTP(S)."),
      Int("spec.data.threads", GG_REF(data.threads), "threads", From(0, 256),
          "Threads with which each worker decodes and transforms samples. They do not affect the "
          "result. 0 = one for every 8 compute threads on a CPU, up to 8 on a GPU."),
      Choice("spec.data.bad_records", GG_REF(data.bad_records), {"fail", "skip"},
             "What to do with a record that cannot be read or decoded. fail: the job fails, with "
             "the file and the reason. skip: training continues without it, and an event gives "
             "the file and the reason."),
      Int("spec.data.max_bad_records", GG_REF(data.max_bad_records), "records", From(0, kMaxCount),
          "The job fails if one worker finds more bad records than this. Used with `bad_records` "
          "skip only."),

      Choice("spec.data.transform.preset", GG_REF(data.transform.preset),
             {"none", "imagenet", "cifar"},
             "A standard recipe, which fills in the fields that are at their default, and "
             "`data.mean` and `data.stddev`. imagenet: `random_resized_crop` 224, horizontal "
             "flip, `resize` 256, `center_crop` 224, mean [0.485, 0.456, 0.406], stddev [0.229, "
             "0.224, 0.225]. cifar: `padding` 4, `random_crop` 32, horizontal flip, mean [0.4914, "
             "0.4822, 0.4465], stddev [0.247, 0.2435, 0.2616]. If you set one crop, the others "
             "take its size, imagenet's `resize` becomes 256/224 of it, and your random crop "
             "replaces the preset's. With `grayscale`, the mean and stddev are averaged over the "
             "channels."),
      Ints("spec.data.transform.resize", GG_REF(data.transform.resize), "pixels", kSide,
           "Scale images before they are cropped. One number: the shorter side, keeping the aspect "
           "ratio. Two: height and width. Training skips it if `random_resized_crop` is set."),
      Ints("spec.data.transform.center_crop", GG_REF(data.transform.center_crop), "pixels", kSide,
           "Crop the centre of test images, and of training images if there is no random crop. "
           "One number for a square, or height and width. A random crop must have the same size."),
      Ints("spec.data.transform.random_resized_crop", GG_REF(data.transform.random_resized_crop),
           "pixels", kSide,
           "Crop a random part of each training image and scale it to this size. One number for a "
           "square, or height and width. Cannot be combined with `random_crop`."),
      Floats("spec.data.transform.crop_scale", GG_REF(data.transform.crop_scale), Above(0, 1),
             "Smallest and largest fraction of the image's area that `random_resized_crop` takes."),
      Floats("spec.data.transform.crop_ratio", GG_REF(data.transform.crop_ratio), Above(0, 1000),
             "Smallest and largest aspect ratio (width over height) of the part that "
             "`random_resized_crop` takes."),
      Ints("spec.data.transform.random_crop", GG_REF(data.transform.random_crop), "pixels", kSide,
           "Crop each training image at a random position, after `resize` and `padding`. One "
           "number for a square, or height and width."),
      Ints("spec.data.transform.padding", GG_REF(data.transform.padding), "pixels",
           From(0, kMaxTransformSide),
           "Black border added on every side before `random_crop`. One number."),
      Choice("spec.data.transform.flip", GG_REF(data.transform.flip),
             {"auto", "none", "horizontal", "vertical", "both"},
             "Mirror training images, with probability 0.5 for each direction. auto: horizontal "
             "with a preset, else none. true and false mean horizontal and none."),
      Floats(
          "spec.data.transform.color_jitter", GG_REF(data.transform.color_jitter), From(0, 100),
          "Random colour changes of training images: brightness, contrast, saturation and "
          "optionally hue. Each of the first three values v gives a factor between 1 - v (at "
          "least 0) and 1 + v. Hue shifts by up to its value, at most 0.5, in either direction."),
      Bool("spec.data.transform.grayscale", GG_REF(data.transform.grayscale),
           "Convert colour images to one channel."),
  };
}

}  // namespace gg::internal
