// SPDX-License-Identifier: Apache-2.0
//
// The sites of a job's workers, and the long links that they have measured. proto/codec/link_notes.h has the format.
import {h, show} from './dom.js';
import {Table} from './table.js';

const note = (worker, name) => worker.transport.match(`; ${name}: ([^;]*)`)?.[1] ?? '';

export const transportOf = (worker) => worker.transport.split(/; (?:site|link): /)[0];
export const siteOf = (worker) => worker.topology.site ?? note(worker, 'site');

export class Links {
  constructor() {
    this.table = new Table({
      caption: 'Long links', key: (worker) => worker.name,
      columns: [
        {title: 'From', value: (worker) => worker.name, head: true},
        {title: 'Site', value: siteOf, optional: true},
        {title: 'Its longest link', value: (worker) => note(worker, 'link'), words: true}]});
    this.element = h('section', {class: 'card', hidden: true, 'aria-label': 'Links'}, h('h2', {}, 'Links'), this.table.element);
  }

  update(workers) {
    const measured = workers.filter((worker) => note(worker, 'link'));
    show(this.element, measured.length > 0);
    this.table.update(measured);
  }
}
