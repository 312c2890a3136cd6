// SPDX-License-Identifier: Apache-2.0
#include "worker/data/image/exif.h"

#include <gtest/gtest.h>

#include "tests/unit/worker/data/image/image_files.h"

namespace gg::image_files {
namespace {

TEST(ExifTest, ReadsBothByteOrders) {
  EXPECT_EQ(ExifOrientation(Exif(6)), 6);
  EXPECT_EQ(ExifOrientation(
                Bytes{'I', 'I', '*', 0, 8, 0, 0, 0, 1, 0, 0x12, 1, 4, 0, 1, 0, 0, 0, 8, 0, 0, 0}),
            8);
}

TEST(ExifTest, CorruptDataIsUpright) {
  EXPECT_EQ(ExifOrientation(Exif(0)), 1);
  EXPECT_EQ(ExifOrientation(Exif(9)), 1);
  Bytes exif = Exif(6);
  for (auto end = exif.begin(); end != exif.end(); ++end)
    EXPECT_EQ(ExifOrientation(Bytes(exif.begin(), end)), 1);
  exif[10] = exif[11] = exif[12] = exif[13] = 0xff;  // the directory's offset
  EXPECT_EQ(ExifOrientation(exif), 1);
}

}  // namespace
}  // namespace gg::image_files
