// SPDX-License-Identifier: Apache-2.0
//
// gg_kernel_table: prints, as Markdown, the largest error of every op and loss on every device in every precision that it has, over all
// cases of this suite (kernels/README.md#numerical-errors). The NVIDIA device is that of tests/support/cuda_on_host, and no GPU is used;
// gg_kernel_table_gpu has the real one alone. Ends with 1 where a case cannot be run or is outside its tolerance, or no device is there.
#include <functional>
#include <iomanip>
#include <iostream>
#include <map>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kernels/check/loss_run.h"
#include "model/loss.h"
#include "tests/conformance/device/devices.h"
#include "tests/conformance/kernel/compare.h"

namespace gg::kernel_test {
namespace {

struct Cell {
  double error = 0;
  std::string place;
  int cases = 0;
};
using Column = std::map<std::string, Cell>;  // by family

std::string Short(double error) {
  std::ostringstream out;
  out << std::setprecision(1) << std::scientific << error;
  return out.str();
}

struct Trial {
  std::string family, name;
  std::function<absl::StatusOr<std::vector<TensorError>>(Device&, DataType)> compare;
};

std::vector<Trial> AllTrials() {
  std::vector<Trial> trials;
  for (const Case& c : AllCases()) {
    trials.push_back({c.family, c.name, [&c](Device& device, DataType type) {
                        return CompareCase(device, type, type, c);
                      }});
  }
  for (const double p : {0.1, 0.5, 0.9}) {
    trials.push_back(
        {"dropout", absl::StrCat("probability_", p),
         [p](Device& device, DataType type) { return CompareDropout(device, type, p); }});
  }
  for (const LossCase& c : LossCases()) {
    trials.push_back({absl::StrCat("loss ", model::LossName(c.loss.kind)), c.name,
                      [c](Device& device, DataType type) { return CompareLoss(device, type, c); }});
  }
  return trials;
}

// False where a case failed, which has then been told.
bool Measure(Device& device, DataType precision, double tolerance, Column& column) {
  bool good = true;
  for (const Trial& c : AllTrials()) {
    const std::string where = absl::StrCat(device.name(), " ", c.family, ".", c.name, ": ");
    const auto errors = c.compare(device, precision);
    if (!errors.ok()) {
      std::cerr << where << errors.status() << "\n";
      good = false;
      continue;
    }
    Cell& cell = column[c.family];
    ++cell.cases;
    for (const TensorError& each : *errors) {
      if (!(each.error <= tolerance)) {
        std::cerr << where << each.tensor << " is off by " << each.error << "\n";
        good = false;
      }
      if (each.error >= cell.error)
        cell.error = each.error, cell.place = c.name + " " + each.tensor;
    }
  }
  return good;
}

// With the name of its columns.
std::vector<std::pair<const char*, const char*>> TableDevices() {
  std::vector<std::pair<const char*, const char*>> devices;
  for (const char* name : TestDevices()) devices.emplace_back(name, name);
#ifdef GG_CUDA_ON_HOST
  devices.emplace_back("cuda", "cuda on host");
#endif
  return devices;
}

int Main() {
  std::vector<std::pair<std::string, Column>> columns;
  bool good = true;
  for (const auto& [name, title] : TableDevices()) {
    auto device = MakeDevice(name, {});
    if (!device.ok()) {
      std::cerr << device.status() << "\n";
      continue;
    }
    for (const DataType precision : kPrecisions) {
      if (!(*device)->Supports(precision)) continue;
      columns.emplace_back(absl::StrCat(title, " ", ToString(precision)), Column());
      good = Measure(**device, precision, Tolerance(precision), columns.back().second) && good;
    }
    if (absl::string_view(name) != "cuda") continue;
    columns.emplace_back(absl::StrCat(title, " tf32"), Column());
    good = Measure(*MakeDevice(name, {.tf32 = true}).value(), DataType::kFloat32, kTf32Tolerance,
                   columns.back().second) &&
           good;
  }
  if (columns.empty()) return 1;
  std::cout << "| op | cases |";
  for (const auto& column : columns) std::cout << " " << column.first << " | worst |";
  std::cout << "\n| --- | --- |";
  for (size_t i = 0; i < columns.size(); ++i) std::cout << " --- | --- |";
  std::cout << "\n";
  Column families;
  for (const Trial& c : AllTrials()) ++families[c.family].cases;
  for (const auto& [family, all] : families) {
    std::cout << "| " << family << " | " << all.cases << " |";
    for (auto& column : columns) {
      const Cell& cell = column.second[family];
      std::cout << " " << (cell.error == 0 ? "0" : Short(cell.error)) << " | "
                << (cell.error == 0 ? "" : cell.place) << " |";
    }
    std::cout << "\n";
  }
#ifdef GG_CUDA_ON_HOST
  std::cout
      << "\n`cuda on host` is the code of the NVIDIA device on the processor, with stand-ins for "
         "NVIDIA's libraries: not measured on a GPU.\n";
#endif
  return good ? 0 : 1;
}

}  // namespace
}  // namespace gg::kernel_test

int main() {
  return gg::kernel_test::Main();
}
