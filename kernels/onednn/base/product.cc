// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/base/product.h"

#include <algorithm>
#include <array>

#include "kernels/onednn/base/sizes.h"

namespace gg::onednn {
namespace {

constexpr int64_t kPanelLanes = kSliverLanes, kBlockFloats = kPanelLanes * kPanelLanes;
// Of a sliver. With kMostHeld lanes they fill half of a second-level cache of 1 MB.
constexpr int64_t kMostVectors = 256, kMostTerms = 2 * kMostVectors, kMostHeld = 512;
// Lanes that are packed together as they pass: of a matrix with long rows, whole cache lines side by side.
constexpr int64_t kPanel = 64;
// Sums that wait for further terms, of one thread: they stay in the last cache.
constexpr int64_t kMostSums = int64_t{1} << 19;
// Below so many multiplications the work is done before a second thread has woken up.
constexpr int64_t kParallelGemmFrom = int64_t{1} << 19;

// The size of the fewest equal parts of at most `most`, a multiple of `unit`.
int64_t EvenParts(int64_t n, int64_t most, int64_t unit) {
  return RoundUp(Parts(n, Parts(n, most)), unit);
}

// Each thread copies all of the factor that is not divided, so that should be the smaller one. But who reads the result next, such as the
// optimizer, divides it by rows, and taking a cache line from another core costs more than copying one.
bool DividesRows(const MatrixLayout& c, int64_t terms, int threads) {
  if (c.rows >= c.columns) return true;
  return c.rows >= threads * kPanel && (c.columns - c.rows) * terms <= c.rows * c.columns / 4;
}

Range PartAt(int64_t begin, int64_t size, int64_t end) {
  return {begin, std::min(begin + size, end)};
}

void FindRows(const MatrixLayout& m, Range rows, int64_t* row_at) {
  int64_t image = rows.begin / m.pixels / m.lines, line = rows.begin / m.pixels % m.lines,
          pixel = rows.begin % m.pixels;
  for (int64_t r = 0; r < rows.size(); ++r) {
    row_at[r] = image * m.image + line * m.line + pixel * m.pixel;
    if (++pixel < m.pixels) continue;
    pixel = 0;
    if (++line < m.lines) continue;
    line = 0;
    ++image;
  }
}

// Of the strip that begins with this column.
int64_t StripByte(const MatrixLayout& m, int64_t column) {
  const int64_t element = m.bfloat16 ? sizeof(uint16_t) : sizeof(float);
  return column / kPanelLanes * m.strip * element;
}

constexpr auto kRowsOfSums = [] {
  std::array<int64_t, kPanelLanes> rows = {};
  for (size_t r = 0; r < rows.size(); ++r) rows[r] = static_cast<int64_t>(r) * kPanelLanes;
  return rows;
}();

}  // namespace

// What one thread does.
class Product::Share {
 public:
  Share(const Product& product, const void* a, const void* b, const float* bias, bool relu,
        float* scratch, void* c)
      : p_(product),
        held_{p_.holds_a_ ? p_.a_ : p_.b_, p_.holds_a_ ? a : b},
        passing_{p_.holds_a_ ? p_.b_ : p_.a_, p_.holds_a_ ? b : a},
        bias_(bias),
        relu_(relu),
        c_(static_cast<char*>(c)),
        held_slivers_(scratch),
        panel_slivers_(held_slivers_ + p_.held_ / kPanelLanes * p_.sliver_floats_),
        sums_(panel_slivers_ + kPanel / kPanelLanes * p_.sliver_floats_) {}

  void Run(Range rows, Range columns) {
    const Range held = p_.holds_a_ ? rows : columns, passing = p_.holds_a_ ? columns : rows;
    for (int64_t h = held.begin; h < held.end; h += p_.held_) {
      for (int64_t s = passing.begin; s < passing.end; s += p_.passing_) {
        AllTerms(PartAt(h, p_.held_, held.end), PartAt(s, p_.passing_, passing.end));
      }
    }
  }

 private:
  struct Source {
    const Side& side;
    const void* data;
  };

  // Valid until the next call.
  Piece PieceOf(const Source& source, Range lanes, Range terms) {
    const MatrixLayout& m = source.side.layout;
    const Range rows = source.side.lanes_are_rows ? lanes : terms;
    const Range columns = source.side.lanes_are_rows ? terms : lanes;
    FindRows(m, rows, source_rows_);
    return {static_cast<const char*>(source.data) + StripByte(m, columns.begin),
            m.bfloat16,
            source_rows_,
            m.strip,
            rows.size(),
            columns.size()};
  }

  void Pack(const Source& source, Range lanes, Range terms, float* slivers) {
    (source.side.lanes_are_rows ? PackRows : PackColumns)(p_.factors_,
                                                          PieceOf(source, lanes, terms), slivers);
  }

  void AllTerms(Range held, Range passing) {
    const int64_t count = p_.a_.terms();
    if (p_.holds_a_) FindRows(p_.c_, held, result_rows_);
    for (int64_t k = 0; k < count; k += p_.terms_) {
      const Range terms = PartAt(k, p_.terms_, count);
      Pack(held_, held, terms, held_slivers_);
      float* sums = sums_;
      for (int64_t first = passing.begin; first < passing.end; first += kPanel) {
        const Range panel = PartAt(first, kPanel, passing.end);
        Pack(passing_, panel, terms, panel_slivers_);
        Lookahead ahead;
        if (panel.end < passing.end) {
          ahead = Lookahead(PieceOf(passing_, PartAt(panel.end, kPanel, passing.end), terms));
        } else if (terms.end < count) {
          ahead = Lookahead(PieceOf(passing_, PartAt(passing.begin, kPanel, passing.end),
                                    PartAt(terms.end, p_.terms_, count)));
        }
        if (!p_.holds_a_) FindRows(p_.c_, panel, result_rows_);
        Blocks(held, panel, terms, ahead, sums);
        if (p_.terms_ < count) sums += p_.held_ * kPanel;
      }
    }
  }

  void Blocks(Range held, Range panel, Range terms, Lookahead ahead, float* sums) {
    const bool a_held = p_.holds_a_, last = terms.end == p_.a_.terms();
    const Range rows = a_held ? held : panel, columns = a_held ? panel : held;
    const float* const a = a_held ? held_slivers_ : panel_slivers_;
    const float* const b = a_held ? panel_slivers_ : held_slivers_;
    const int64_t floats = SliverFloats(p_.factors_, terms.size());
    for (int64_t r = 0; r < rows.size(); r += kPanelLanes) {
      for (int64_t c = 0; c < columns.size(); c += kPanelLanes) {
        BlockTarget target = {sums, /*bfloat16=*/false, kRowsOfSums.data()};
        if (last) {
          target = {.data = c_ + StripByte(p_.c_, columns.begin + c),
                    .bfloat16 = p_.c_.bfloat16,
                    .row_at = result_rows_ + r,
                    .rows = std::min(kPanelLanes, rows.size() - r),
                    .columns = std::min(kPanelLanes, columns.size() - c),
                    .bias = bias_ == nullptr ? nullptr : bias_ + columns.begin + c,
                    .relu = relu_};
        }
        if (terms.begin > 0) target.sums = sums;
        MultiplySlivers(p_.factors_, terms.size(), a + r / kPanelLanes * floats,
                        b + c / kPanelLanes * floats, target, ahead);
        if (terms.begin > 0 || !last) sums += kBlockFloats;
      }
    }
  }

  const Product& p_;
  const Source held_, passing_;
  const float* const bias_;
  const bool relu_;
  char* const c_;
  float *const held_slivers_, *const panel_slivers_, *const sums_;
  int64_t source_rows_[std::max(kMostTerms, kMostHeld)], result_rows_[kMostHeld];
};

Product::Product(const Context& context, Factors factors, const ProductFactor& a,
                 const ProductFactor& b, const MatrixLayout& c)
    : context_(context),
      factors_(factors),
      c_(c),
      a_{a.layout, !a.transposed},
      b_{b.layout, b.transposed},
      divides_a_(DividesRows(c, a_.terms(), context.threads)) {
  const int64_t terms = a_.terms(), slivers = Parts(divides_a_ ? c.rows : c.columns, kPanelLanes);
  threads_ = c.rows * c.columns * terms < kParallelGemmFrom
                 ? 1
                 : std::min<int64_t>(context.threads, slivers);
  const int64_t own = Parts(slivers, threads_) * kPanelLanes;
  const int64_t rows = divides_a_ ? own : c.rows, columns = divides_a_ ? c.columns : own;
  holds_a_ = rows < columns;
  terms_ =
      EvenParts(terms, factors == Factors::kFloat32 ? kMostVectors : kMostTerms, 2 * kPanelLanes);
  held_ = EvenParts(std::min(rows, columns), kMostHeld, kPanelLanes);
  passing_ = RoundUp(std::max(rows, columns), kPanel);
  if (terms_ < terms) passing_ = EvenParts(passing_, kMostSums / held_, kPanel);
  sliver_floats_ = SliverFloats(factors, terms_);
  share_floats_ =
      (held_ + kPanel) / kPanelLanes * sliver_floats_ + (terms_ < terms ? held_ * passing_ : 0);
  context.TakeThreadMemory();
}

size_t Product::scratch_bytes() const {
  return static_cast<size_t>(threads_ * share_floats_) * sizeof(float);
}

void Product::Run(const void* a, const void* b, const float* bias, bool relu, float* scratch,
                  void* c) const {
  const auto share = [&](int64_t t) {
    const int64_t lanes = (divides_a_ ? a_ : b_).lanes();
    const Range slivers = Range{0, Parts(lanes, kPanelLanes)}.Part(t, threads_);
    const Range own = {slivers.begin * kPanelLanes, std::min(slivers.end * kPanelLanes, lanes)};
    Share(*this, a, b, bias, relu, ThreadMemory(share_floats_, scratch + t * share_floats_), c)
        .Run(divides_a_ ? own : Range{0, c_.rows}, divides_a_ ? Range{0, c_.columns} : own);
  };
  if (threads_ == 1) return share(0);
  context_.ForEach(threads_, share);
}

}  // namespace gg::onednn
