// SPDX-License-Identifier: Apache-2.0
//
// #/workers: the cluster.

import {get} from './api.js';
import {h, setText, show} from './dom.js';
import {Pager, statesText} from './pager.js';
import {Table} from './table.js';
import {addWorkerCommand} from './worker_advice.js';
import {workerColumns} from './worker_columns.js';

const PAUSE_MS = 2000;

function countStates(workers) {
  const states = {};
  for (const {state} of workers) states[state] = (states[state] ?? 0) + 1;
  return states;
}

export class WorkersView {
  constructor(refreshNow) {
    this.pager = new Pager({label: 'Pages of workers', onChange: refreshNow});
    this.title = 'Workers';
    this.count = h('p', {class: 'subtitle'});
    this.table = new Table({
      caption: 'Workers', key: (worker) => worker.name,
      columns: workerColumns('name', 'state', 'job', 'rank', 'step', 'speed', 'host', 'topology', 'transport', 'device', 'scripts', 'heartbeat', 'reason')});
    this.table.element.classList.add('card');
    this.addWorker = h('pre', {tabindex: 0});
    this.doctor = h('pre', {tabindex: 0});
    this.empty = h('section', {class: 'card empty', hidden: true},
      h('h2', {}, 'No workers yet'),
      h('p', {}, 'Start one on each training machine, or several on one machine:'),
      this.addWorker,
      h('p', {}, 'If a worker does not appear here, find out why with:'),
      this.doctor);
    this.element = h('div', {}, h('h1', {tabindex: -1}, 'Workers'), this.count, this.pager.element, this.table.element, this.empty);
    show(this.table.element, false);
  }

  async refresh(signal, server) {
    setText(this.addWorker, addWorkerCommand(server));
    setText(this.doctor, server.issues_tokens ? 'ggctl doctor' : 'ggctl doctor --server HOST:7070 --tls DIR');
    const {query} = this.pager;
    const {items: workers, worker_counts: counts} = await get(`workers?${query}`, signal);
    const total = this.pager.updateFrom(counts, workers);
    setText(this.count, total > 0 ? statesText(total > workers.length ? counts.states : countStates(workers)) : '');
    show(this.table.element, total > 0);
    show(this.empty, total === 0);
    this.table.update(workers);
    return query === this.pager.query ? PAUSE_MS : 0;
  }
}
