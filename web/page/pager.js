// SPDX-License-Identifier: Apache-2.0
//
// Filter and page buttons for a table of workers. They appear only if the workers do not fit on one page.

import {h, set, setText, show} from './dom.js';
import {count, thousands} from './format.js';

const totalOf = (states) => Object.values(states).reduce((sum, number) => sum + number, 0);

/** "8 workers: 5 running, 3 idle" for {running: 5, idle: 3} */
export function statesText(states) {
  return `${count(totalOf(states), 'worker')}: ${Object.entries(states).map(([state, number]) => `${thousands(number)} ${state}`).join(', ')}`;
}

/** options: label (for screen readers); size (rows of a page); onChange(); ranks: whether it offers to show the worst workers first. */
export class Pager {
  constructor({label, size = 100, ranks = true, onChange}) {
    Object.assign(this, {size, offset: 0, match: '', worst: false, matching: 0});
    const change = (values) => {
      Object.assign(this, {offset: 0}, values);
      onChange();
    };
    const turn = (text, pages) => h('button', {type: 'button', class: 'small', onclick: () => {
      const offset = this.offset + pages * size;
      if (offset >= 0 && offset < this.matching) change({offset});
    }}, text);
    this.previous = turn('Previous', -1);
    this.next = turn('Next', 1);
    this.range = h('span', {class: 'note'});
    this.element = h('div', {class: 'pager', role: 'group', 'aria-label': label, hidden: true},
      h('input', {type: 'search', 'aria-label': 'Filter', placeholder: ranks ? 'Name, host, state or reason' : 'Name',
        oninput: (event) => change({match: event.target.value.trim()})}),
      ranks ? h('label', {}, h('input', {type: 'checkbox', onchange: (event) => change({worst: event.target.checked})}), ' Unhealthy and slowest first') : null,
      this.range, this.previous, this.next);
  }

  /** For the API. */
  get query() {
    return new URLSearchParams({limit: this.size, offset: this.offset, match: this.match, ...(this.worst && {order: 'worst'})}).toString();
  }

  /** `matching` of `total` rows pass the filter. Moves back if the page no longer exists. */
  update(matching, total) {
    this.matching = matching;
    if (this.offset >= matching) this.offset = Math.max(0, Math.ceil(matching / this.size) - 1) * this.size;
    const end = Math.min(this.offset + this.size, matching);
    show(this.element, total > this.size || this.match !== '' || this.worst);
    setText(this.range, matching === 0 ? 'No match' : `${thousands(this.offset + 1)}–${thousands(end)} of ${thousands(matching)}`);
    // A button that is `disabled` would lose the focus.
    set(this.previous, 'aria-disabled', String(this.offset === 0));
    set(this.next, 'aria-disabled', String(end === matching));
  }

  /** The same from a document's worker_counts, and returns the total. A document without them has all `workers`. */
  updateFrom(counts, workers) {
    if (!counts) {
      show(this.element, false);
      return workers.length;
    }
    this.update(counts.matching, totalOf(counts.states));
    return totalOf(counts.states);
  }
}
