// SPDX-License-Identifier: Apache-2.0
//
// Draws the charts of a report. ggctl/report/page.cc joins this file and its imports into one script: in all of them, keep each import
// on one line and top-level names distinct.

import {Chart} from './chart.js';

for (const placeholder of document.querySelectorAll('[data-chart]')) {
  const chart = new Chart({standalone: true, quiet: true});
  placeholder.replaceWith(chart.element);
  chart.update(JSON.parse(placeholder.dataset.chart));
}
