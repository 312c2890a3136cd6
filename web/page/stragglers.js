// SPDX-License-Identifier: Apache-2.0
//
// Who is slow, and when: each worker's step time, without waits, divided by the median of all workers.

import {count} from './format.js';

const SLOW = 1.25;  // times the median; slower workers are named

function median(values) {
  const sorted = values.filter((value) => value != null).sort((a, b) => a - b);
  return sorted.length > 0 ? sorted[Math.floor((sorted.length - 1) / 2)] : null;
}

/** The heat map of a history, without its x axis. */
export function stragglerChart({points, workers, workers_left_out: left}) {
  const medians = points.map((_, i) => median(workers.map((worker) => worker.step_seconds[i])));
  const series = workers.map(({worker_id: name, step_seconds: seconds}) => (
    {name, y: medians.map((middle, i) => (seconds[i] == null || !middle ? null : seconds[i] / middle))}));
  const recent = Math.max(3, Math.ceil(points.length / 10));
  const slow = series.map(({name, y}) => ({name, ratio: median(y.slice(-recent))})).filter(({ratio}) => ratio >= SLOW).sort((a, b) => b.ratio - a.ratio);
  const note = (slow.length === 0 ? `No recent stragglers${left > 0 ? ' relative to these workers' : ''}.` :
    `Recent stragglers: ${slow.slice(0, 4).map(({name, ratio}) => `${name} (${ratio.toFixed(1)}×)`).join(', ')}${slow.length > 4 ? ` and ${slow.length - 4} more` : ''}.`) +
    (left > 0 ? ` ${count(left, 'worker')} that ${left === 1 ? 'is' : 'are'} faster than these not shown.` : '');
  return {kind: 'heat', title: 'Stragglers', explain: `Step time without waits, divided by the median of ${left > 0 ? 'the workers shown' : 'all workers'}`,
    unit: 'Step time relative to the median', series, note};
}
