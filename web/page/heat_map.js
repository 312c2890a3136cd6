// SPDX-License-Identifier: Apache-2.0
//
// Who is slow, and when: a row for each worker, a column for each point of the history, and as colour how long the worker's own part of a
// step took beside the median of all.

import {onWidth, placeIn, widthOf} from './chart.js';
import {h, newId, set, setText, svg} from './dom.js';
import {byName, count, NONE, shortTime} from './format.js';
import {nearest, placePoints, whereIs} from './scale.js';

// From a ratio on, and how the legend calls it. The style sheet has the colours.
const LEVELS = [[0, 'usual'], [1.1, '1.1×'], [1.25, '1.25×'], [1.5, '1.5×'], [2, '2×'], [3, '3× or more']];
const SLOW = 1.25;  // times the median: to be told by name
const MARGIN = {left: 90, right: 10, bottom: 22};

const levelOf = (ratio) => LEVELS.findLastIndex(([from]) => ratio >= from);

function median(values) {
  const sorted = values.filter((value) => value != null).sort((a, b) => a - b);
  return sorted.length > 0 ? sorted[Math.floor((sorted.length - 1) / 2)] : null;
}

/** For each worker and point its step time over the median of that moment; null: it was not there. */
function slowness(workers, length) {
  const medians = Array.from({length}, (_, i) => median(workers.map((worker) => worker.step_seconds[i])));
  return workers.map((worker) => medians.map((middle, i) => (worker.step_seconds[i] == null || !middle ? null : worker.step_seconds[i] / middle)));
}

/** Who was slow lately, the slowest first: [{name, ratio}]. */
function slowestOf(workers, ratios) {
  const recent = Math.max(3, Math.ceil((ratios[0]?.length ?? 0) / 10));
  return workers.map((worker, i) => ({name: worker.worker_id, ratio: median(ratios[i].slice(-recent))}))
    .filter(({ratio}) => ratio >= SLOW).sort((a, b) => b.ratio - a.ratio);
}

export class HeatMap {
  constructor() {
    const title = newId('heat');
    this.readout = h('span', {class: 'readout'});
    this.labels = svg('g', {class: 'grid'});
    this.cells = LEVELS.map((_, level) => svg('path', {class: `heat-${level}`}));
    this.picture = svg('svg', {role: 'img', 'aria-labelledby': title}, this.labels, ...this.cells);
    this.summary = h('p', {class: 'note'});
    this.element = h('figure', {class: 'card chart wide', hidden: true},
      h('figcaption', {}, h('h3', {id: title, title: 'Step time without waits, divided by the median of all workers'}, 'Stragglers'), this.readout),
      h('p', {class: 'legend'}, 'Step time relative to the median: ', ...LEVELS.map(([, text], level) => h('span', {class: `key heat-${level}`}, text))),
      this.picture, this.summary);
    this.picture.addEventListener('pointermove', (event) => this.tell(...placeIn(this.picture, event)));
    this.picture.addEventListener('pointerleave', () => setText(this.readout, ''));
    onWidth(this.element, () => this.draw());
  }

  update(history, axis) {
    const {points} = history;
    this.workers = [...history.workers].sort((a, b) => byName(a.worker_id, b.worker_id));
    this.element.hidden = this.workers.length < 2 || points.length < 2;
    if (this.element.hidden) return;
    Object.assign(this, {points, axis, ratios: slowness(this.workers, points.length)});
    const slow = slowestOf(this.workers, this.ratios);
    const left = history.workers_left_out;
    setText(this.summary, (slow.length === 0 ? 'No recent stragglers.' :
      `Recent stragglers: ${slow.slice(0, 4).map(({name, ratio}) => `${name} (${ratio.toFixed(1)}×)`).join(', ')}${slow.length > 4 ? ` and ${slow.length - 4} more` : ''}.`) +
      (left > 0 ? ` ${count(left, 'worker')} that ${left === 1 ? 'is' : 'are'} faster than these not shown.` : ''));
    this.draw();
  }

  draw() {
    const width = widthOf(this.picture);
    if (width === 0 || !this.points) return;
    const rows = this.workers.length;
    this.row = Math.max(7, Math.min(22, Math.floor(360 / rows)));
    const bottom = rows * this.row;
    set(this.picture, 'height', bottom + MARGIN.bottom);
    set(this.picture, 'viewBox', `0 0 ${width} ${bottom + MARGIN.bottom}`);
    const {places, marks} = placePoints(this.points, this.axis, MARGIN.left, width - MARGIN.right);
    this.places = places;
    const paths = LEVELS.map(() => '');
    this.ratios.forEach((ratios, row) => {
      // Neighbours of one colour are one rectangle.
      for (let i = 1, begin = 1; i <= ratios.length; ++i) {
        const level = ratios[begin] == null ? -1 : levelOf(ratios[begin]);
        if (i < ratios.length && (ratios[i] == null ? -1 : levelOf(ratios[i])) === level) continue;
        const from = places[begin - 1];
        if (level >= 0) paths[level] += `M${from} ${row * this.row}H${places[i - 1]}v${this.row - 1}H${from}z`;
        begin = i;
      }
    });
    this.cells.forEach((cell, level) => set(cell, 'd', paths[level]));
    const every = Math.ceil(12 / this.row);
    this.labels.replaceChildren(
      ...this.workers.flatMap((worker, i) => (i % every ? [] : [svg('text', {x: MARGIN.left - 6, y: (i + 0.5) * this.row + 3.5, 'text-anchor': 'end'}, short(worker.worker_id))])),
      ...marks.map(({x, text}) => svg('text', {x, y: bottom + MARGIN.bottom - 5, 'text-anchor': x > width - 25 ? 'end' : 'middle'}, text)));
  }

  tell(x, y) {
    const worker = this.workers[Math.floor(y / this.row)];
    if (!worker || x < MARGIN.left) return setText(this.readout, '');
    const i = Math.max(1, nearest(this.places, x));
    const ratio = this.ratios[this.workers.indexOf(worker)][i];
    const times = ratio == null ? 'not there' :
      `${ratio.toFixed(2)}×: ${shortTime(worker.step_seconds[i])}, ${shortTime(worker.data_seconds[i])} of it for data; waited ${shortTime(worker.wait_seconds[i])}`;
    setText(this.readout, `${worker.worker_id} at ${whereIs(this.points, i, this.axis)}: ${times}`);
  }
}

/** The end of a long name tells more than its beginning. */
function short(name) {
  return name.length > 13 ? `…${name.slice(-12)}` : name || NONE;
}
