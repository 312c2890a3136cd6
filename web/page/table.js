// SPDX-License-Identifier: Apache-2.0
//
// A table whose rows stay the same elements while their numbers change, and which its reader can sort.

import {h, keepChildren, set, setText, show} from './dom.js';
import {byName} from './format.js';

function compare(a, b) {
  if (a == null || b == null) return (a == null) - (b == null);
  return typeof a === 'number' ? a - b : byName(a, b);
}

/**
 * options: caption (for screen readers); key(row);
 * columns: [{title, explain, value(row), text(row), draw(cell, row), number, minor, words, head, optional}]: `value` is sorted by and shown, unless `text` says it
 * otherwise or `draw` changes the cell itself; `head` names the row, `words` may break; `minor` columns are left out where there is little room,
 * `optional` ones where no row has a value. `stack`: where there is little room each row is a card.
 */
export class Table {
  constructor(options) {
    this.options = options;
    this.rows = [];
    this.without = [];
    this.order = null;  // {column, down}; null: as given
    // The roles are those of the elements, which some browsers forget when a style sheet lays them out otherwise.
    this.heads = options.columns.map((column) => h('th', {scope: 'col', role: 'columnheader', class: classOf(column)},
      h('button', {type: 'button', title: column.explain ?? null, onclick: () => this.sortBy(column)}, column.title)));
    this.body = h('tbody', {role: 'rowgroup'});
    this.element = h('div', {class: options.stack ? 'scroll stack' : 'scroll', tabindex: 0, role: 'region', 'aria-label': options.caption},
      h('table', {role: 'table'}, h('caption', {class: 'visually-hidden'}, options.caption),
        h('thead', {role: 'rowgroup'}, h('tr', {role: 'row'}, ...this.heads)), this.body));
  }

  sortBy(column) {
    const again = this.order?.column === column;
    // Who sorts by a number mostly looks for the largest.
    const first = Boolean(column.number);
    this.order = again && this.order.down !== first ? null : {column, down: again ? !this.order.down : first};
    this.options.columns.forEach((each, i) => set(this.heads[i], 'aria-sort', each !== this.order?.column ? null : this.order.down ? 'descending' : 'ascending'));
    this.update(this.rows);
  }

  /** `without`: columns that do not apply. */
  update(rows, without = this.without) {
    Object.assign(this, {rows, without});
    const {columns, key} = this.options;
    const {column, down} = this.order ?? {};
    const sorted = column ? [...rows].sort((a, b) => {
      const [x, y] = [column.value(a), column.value(b)];
      return x == null || y == null || !down ? compare(x, y) : compare(y, x);
    }) : rows;
    const hidden = columns.map((each) => without.includes(each) || (Boolean(each.optional) && rows.every((row) => (each.value(row) ?? '') === '')));
    columns.forEach((_, i) => show(this.heads[i], !hidden[i]));
    keepChildren(this.body, sorted, key,
      () => h('tr', {role: 'row'}, ...columns.map((each) => h(each.head ? 'th' : 'td',
        {class: classOf(each), scope: each.head ? 'row' : null, role: each.head ? 'rowheader' : 'cell', 'data-title': each.title}))),
      (element, row) => columns.forEach((each, i) => {
        const cell = element.cells[i];
        show(cell, !hidden[i]);
        if (each.draw) each.draw(cell, row);
        else setText(cell, String((each.text ?? each.value)(row) ?? ''));
      }));
  }
}

function classOf(column) {
  return [column.number && !column.draw && 'number', column.minor && 'minor', column.words && 'words'].filter(Boolean).join(' ') || null;
}
