// SPDX-License-Identifier: Apache-2.0
//
// Image files for tests, written by the libraries' encoders.
#ifndef GOSSIPGRAD_TESTS_UNIT_WORKER_DATA_IMAGE_IMAGE_FILES_H_
#define GOSSIPGRAD_TESTS_UNIT_WORKER_DATA_IMAGE_IMAGE_FILES_H_

#include <cstdio>
#include <cstdlib>
#include <functional>
#include <string>
#include <vector>

// After <cstdio>, which it needs.
#include <jpeglib.h>

#include "core/rng.h"
#include "worker/data/image/image.h"
#include "worker/data/image/pixels.h"

namespace gg::image_files {

using Bytes = std::vector<uint8_t>;

inline Image Noise(int width, int height, int channels = 3) {
  Image image;
  Reshape(image, width, height, channels);
  Rng rng(1, "noise");
  for (uint8_t& value : image.pixels) value = static_cast<uint8_t>(rng.NextU32());
  return image;
}

inline Bytes Exif(uint8_t orientation) {
  return {'E', 'x', 'i', 'f',  0, 0, 'M', 'M', 0, '*', 0, 0,           0, 8,
          0,   1,   1,   0x12, 0, 3, 0,   0,   0, 1,   0, orientation, 0, 0};
}

inline Bytes Png(const Image& image) {
  const std::string file = EncodePng(image).value();
  return {file.begin(), file.end()};
}

inline Bytes Jpeg(Image rgb, uint8_t orientation = 1,
                  const std::function<void(jpeg_compress_struct&)>& configure = {}) {
  jpeg_compress_struct info{};
  jpeg_error_mgr errors{};
  info.err = jpeg_std_error(&errors);
  jpeg_create_compress(&info);
  unsigned char* memory = nullptr;
  unsigned long bytes = 0;
  jpeg_mem_dest(&info, &memory, &bytes);
  info.image_width = static_cast<JDIMENSION>(rgb.width);
  info.image_height = static_cast<JDIMENSION>(rgb.height);
  info.input_components = 3;
  info.in_color_space = JCS_RGB;
  jpeg_set_defaults(&info);
  if (configure) configure(info);
  jpeg_start_compress(&info, TRUE);
  const Bytes exif = Exif(orientation);
  jpeg_write_marker(&info, JPEG_APP0 + 1, exif.data(), static_cast<unsigned>(exif.size()));
  while (info.next_scanline < info.image_height) {
    JSAMPROW row = &rgb.pixels[info.next_scanline * RowBytes(rgb)];
    jpeg_write_scanlines(&info, &row, 1);
  }
  jpeg_finish_compress(&info);
  jpeg_destroy_compress(&info);
  Bytes file(memory, memory + bytes);
  std::free(memory);
  return file;
}

}  // namespace gg::image_files

#endif  // GOSSIPGRAD_TESTS_UNIT_WORKER_DATA_IMAGE_IMAGE_FILES_H_
