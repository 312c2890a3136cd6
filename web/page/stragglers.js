// SPDX-License-Identifier: Apache-2.0
//
// Who is slow, and when, by the coordinator's figure.

import {count} from './format.js';

/** The heat map of a history, without its x axis. Its note names the job's stragglers. */
export function stragglerChart({workers, workers_left_out: left}, job) {
  const series = workers.map(({worker_id: name, slowness: y}) => ({name, y}));
  const slow = job.status.workers.filter(({straggler, rank}) => straggler && rank != null).sort((a, b) => b.slowness - a.slowness);
  const note = (slow.length === 0 ? 'No stragglers.' :
    `Stragglers: ${slow.slice(0, 4).map(({name, slowness = 0}) => `${name} (${slowness.toFixed(1)}×)`).join(', ')}${slow.length > 4 ? ` and ${slow.length - 4} more` : ''}.`) +
    (left > 0 ? ` ${count(left, 'worker')} that ${left === 1 ? 'is' : 'are'} faster than these not shown.` : '');
  return {kind: 'heat', title: 'Stragglers', explain: 'Step time without waits, divided by the median of the other workers',
    unit: 'Step time relative to the median', series, note};
}
