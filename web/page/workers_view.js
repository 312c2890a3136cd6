// SPDX-License-Identifier: Apache-2.0
//
// #/workers: the cluster.

import {get} from './api.js';
import {h, setText, show} from './dom.js';
import {count} from './format.js';
import {Table} from './table.js';
import {workerColumns} from './worker_columns.js';

const PAUSE_MS = 2000;

/** "8 workers: 5 running, 3 idle" */
function summary(workers) {
  const states = new Map();
  for (const {state} of workers) states.set(state, (states.get(state) ?? 0) + 1);
  return `${count(workers.length, 'worker')}: ${[...states].map(([state, number]) => `${number} ${state}`).join(', ')}`;
}

export class WorkersView {
  constructor() {
    this.title = 'Workers';
    this.count = h('p', {class: 'subtitle'});
    this.table = new Table({
      caption: 'Workers', key: (worker) => worker.name,
      columns: workerColumns('name', 'state', 'job', 'rank', 'step', 'speed', 'host', 'topology', 'transport', 'device', 'scripts', 'heartbeat', 'reason')});
    this.table.element.classList.add('card');
    this.empty = h('section', {class: 'card empty', hidden: true},
      h('h2', {}, 'No workers yet'),
      h('p', {}, 'Start one on each training machine, or several on one machine:'),
      h('pre', {tabindex: 0}, 'gg-worker --coordinator HOST:7070 --tls DIR'),
      h('p', {}, 'If a worker does not appear here, find out why with:'),
      h('pre', {tabindex: 0}, 'ggctl doctor --server HOST:7070 --tls DIR'));
    this.element = h('div', {}, h('h1', {tabindex: -1}, 'Workers'), this.count, this.table.element, this.empty);
    show(this.table.element, false);
  }

  async refresh(signal) {
    const workers = (await get('workers', signal)).items;
    setText(this.count, workers.length > 0 ? summary(workers) : '');
    show(this.table.element, workers.length > 0);
    show(this.empty, workers.length === 0);
    this.table.update(workers);
    return PAUSE_MS;
  }
}
