// SPDX-License-Identifier: Apache-2.0
//
// Tells a plain table of numbers from one that may label images, without looking for the images.
// Such a table often lies in a home directory, which would take minutes to search.
// Thread-safety: a function of its argument and the file system.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_CSV_IMAGE_COLUMNS_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_CSV_IMAGE_COLUMNS_H_

#include <string>

namespace gg {

// From the first rows of the file. It is true in case of doubt, and false if the file is no text.
bool MayHaveImageColumn(const std::string& path, const std::string& encoding = "");

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_CSV_IMAGE_COLUMNS_H_
