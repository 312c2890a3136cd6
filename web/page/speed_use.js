// SPDX-License-Identifier: Apache-2.0
//
// How much of its machines' summed speed a job uses, what holds it back, and each machine's part.

import {h, setText, show} from './dom.js';
import {percent, plain} from './format.js';
import {Table} from './table.js';

/** Returns the figures of the last seconds while the job trains, else those of the whole job, and a name for that span. */
function shownUse({status: {progress}}) {
  return progress?.speed_use ? [progress.speed_use, 'last seconds'] : [progress?.total_speed_use, 'whole run'];
}

/** Returns the tile of the job's summary, or no tile. */
export function speedUseFacts(job) {
  const [use, scope] = shownUse(job);
  return use ? [['Speed used', percent(use.used_ratio, 0), "Share of the machines' summed speed that the job uses", scope]] : [];
}

export class Machines {
  constructor() {
    const ratio = (title, explain, key) => ({title, explain, value: (row) => row[key], text: (row) => percent(row[key], 0), number: true});
    this.table = new Table({
      caption: "Each machine's part", key: ({worker}) => worker,
      columns: [
        {title: 'Worker', value: ({worker}) => worker, head: true},
        {title: 'Samples of a step', value: ({samples}) => samples, text: ({samples}) => plain(samples, 3), number: true},
        ratio('Speed', 'Samples per second without waits, relative to the fastest machine', 'relative_speed'),
        ratio('Used', 'Share of its speed that the job uses', 'used_ratio')]});
    this.note = h('p');
    this.element = h('section', {class: 'card', hidden: true, 'aria-label': 'Use of the machines'},
      h('h2', {}, 'Use of the machines'), this.note, this.table.element);
  }

  update(job) {
    const [use] = shownUse(job);
    show(this.element, Boolean(use));
    if (!use) return;
    const {speed_use: recent, total_speed_use: total} = job.status.progress;
    const soFar = recent && total ? ` (${percent(total.used_ratio, 0)} so far)` : '';
    const reason = use.held_back ? ` ${use.held_back}.` : '';
    setText(this.note, `The job ${recent ? 'uses' : 'used'} ${percent(use.used_ratio, 0)} of its machines' summed speed${soFar}.${reason}`);
    this.table.update(use.machines);
  }
}
