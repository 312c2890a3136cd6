// SPDX-License-Identifier: Apache-2.0
//
// A line chart of a job's history: lines, a band between two of its numbers, and a cursor that all charts of a page share.

import {h, newId, set, setText, svg} from './dom.js';
import {linear, marksAround, nearest, placePoints, tickText, whereIs} from './scale.js';

const HEIGHT = 170;
const MARGIN = {left: 48, right: 10, top: 8, bottom: 22};

/** Calls `draw(width)` when the element gets another width. */
export function onWidth(element, draw) {
  let width = 0;
  new ResizeObserver(([entry]) => {
    const now = Math.round(entry.contentRect.width);
    if (now === width || now === 0) return;
    width = now;
    draw(width);
  }).observe(element);
}

export const widthOf = (element) => Math.round(element.getBoundingClientRect().width);

/** Where in an element the pointer is. */
export function placeIn(element, event) {
  const {left, top} = element.getBoundingClientRect();
  return [event.clientX - left, event.clientY - top];
}

/** The path of a line through those points that have a number; `flat`: a value holds until the next one. */
function linePath(places, values, y, flat) {
  let path = '';
  let open = false;
  values.forEach((value, i) => {
    if (value == null) {
      open = false;
      return;
    }
    if (!open) path += `M${places[i]} ${y(value)}`;
    else path += flat ? `H${places[i]}V${y(value)}` : `L${places[i]} ${y(value)}`;
    // A single point would not be seen.
    if (!open) path += 'h.1';
    open = true;
  });
  return path;
}

function bandPath(places, low, high, y) {
  const there = places.map((_, i) => i).filter((i) => low[i] != null && high[i] != null);
  if (there.length < 2) return '';
  const edge = (indices, values) => indices.map((i) => `${places[i]} ${y(values[i])}`).join('L');
  return `M${edge(there, high)}L${edge(there.reverse(), low)}Z`;
}

const last = (values) => values.findLastIndex((value) => value != null);

/**
 * options: title; explain: a sentence about what is drawn; format(number);
 * lines: [{name, value(point), flat}]; band: {name, low(point), high(point)}; zero: the axis begins at 0; tick(number): for the axis.
 * inSummary: the job's summary shows the current figure, so the chart has numbers only under the pointer. The history is older and
 * averaged: its last point would contradict the summary.
 * `onPick(index)` hears which point the pointer is at, null when it is gone.
 */
export class LineChart {
  constructor(options, onPick) {
    this.options = options;
    this.points = [];
    const title = newId('chart');
    this.readout = h('span', {class: 'readout'});
    this.grid = svg('g', {class: 'grid'});
    this.changes = svg('path', {class: 'change'});
    this.band = svg('path', {class: 'band'});
    this.lines = options.lines.map((_, i) => svg('path', {class: `line line-${i}`}));
    this.cursor = svg('path', {class: 'cursor'});
    this.dots = options.lines.map((_, i) => svg('circle', {class: `dot line-${i}`, r: 3.5, visibility: 'hidden'}));
    this.picture = svg('svg', {role: 'img', 'aria-labelledby': title, height: HEIGHT},
      this.grid, this.changes, this.band, ...this.lines, this.cursor, ...this.dots);
    this.summary = h('p', {class: 'visually-hidden'});
    const legend = options.lines.length < 2 ? null : h('p', {class: 'legend'},
      ...options.lines.map((line, i) => h('span', {class: `key line-${i}`}, line.name)));
    this.element = h('figure', {class: 'card chart'},
      h('figcaption', {}, h('h3', {id: title, title: options.explain}, options.title), this.readout), legend, this.picture, this.summary);
    this.picture.addEventListener('pointermove', (event) => {
      if (this.places) onPick(nearest(this.places, placeIn(this.picture, event)[0]));
    });
    this.picture.addEventListener('pointerleave', () => onPick(null));
    onWidth(this.element, () => this.draw());
  }

  /** Whether any of these points has a number for it. */
  hasValues(points) {
    return this.options.lines.some((line) => points.some((point) => line.value(point) != null));
  }

  update(points, axis) {
    this.points = points;
    this.axis = axis;
    const {lines, band} = this.options;
    this.values = lines.map((line) => points.map(line.value));
    this.low = band ? points.map(band.low) : [];
    this.high = band ? points.map(band.high) : [];
    this.draw();
  }

  draw() {
    const width = widthOf(this.picture);
    if (width === 0 || this.points.length === 0) return;
    set(this.picture, 'viewBox', `0 0 ${width} ${HEIGHT}`);
    const {options, points} = this;
    const right = width - MARGIN.right;
    const bottom = HEIGHT - MARGIN.bottom;
    const {places, marks} = placePoints(points, this.axis, MARGIN.left, right);
    const heights = marksAround([...this.values, this.low, this.high].flat(), options.zero);
    const y = linear(heights[0], heights.at(-1), bottom, MARGIN.top);
    const text = options.tick ?? tickText(heights);
    Object.assign(this, {places, y});
    this.grid.replaceChildren(
      ...heights.flatMap((value) => [
        svg('path', {d: `M${MARGIN.left} ${y(value)}H${right}`}),
        svg('text', {x: MARGIN.left - 6, y: y(value) + 4, 'text-anchor': 'end'}, text(value))]),
      ...marks.map(({x, text: at}) => svg('text', {x, y: HEIGHT - 5, 'text-anchor': x > right - 15 ? 'end' : 'middle'}, at)));
    set(this.changes, 'd', points.map((point, i) => (i > 0 && point.workers !== points[i - 1].workers ? `M${places[i]} ${MARGIN.top}V${bottom}` : '')).join(''));
    set(this.band, 'd', bandPath(places, this.low, this.high, y));
    this.lines.forEach((line, i) => set(line, 'd', linePath(places, this.values[i], y, options.lines[i].flat)));
    setText(this.summary, this.describe());
    this.pick(this.picked ?? null);
  }

  /** Shows the numbers at one point; null: the newest ones. */
  pick(index) {
    if (!this.places) return;  // not drawn yet
    this.picked = index !== null && index < this.points.length ? index : null;
    const {format} = this.options;
    const {places, picked} = this;
    const at = picked ?? this.points.length - 1;
    // Some numbers are not reported with every point: the newest that is known counts.
    const shown = this.values.map((values) => (picked === null ? values[last(values)] : values[at]));
    const edges = picked === null ? [this.low[last(this.low)], this.high[last(this.high)]] : [this.low[at], this.high[at]];
    const parts = shown.map((value) => h('strong', {}, format(value)));
    if (edges[0] != null && edges[0] !== edges[1]) parts.push(` ${format(edges[0])} to ${format(edges[1])}`);
    this.readout.replaceChildren(...(picked === null && this.options.inSummary ? [] : parts));
    set(this.cursor, 'd', picked === null ? null : `M${places[at]} ${MARGIN.top}V${HEIGHT - MARGIN.bottom}`);
    this.dots.forEach((dot, i) => {
      const value = this.values[i][at];
      set(dot, 'visibility', picked === null || value == null ? 'hidden' : null);
      if (value != null) {
        set(dot, 'cx', places[at]);
        set(dot, 'cy', this.y(value));
      }
    });
  }

  /** The chart in a sentence, for who cannot see it. */
  describe() {
    const {lines, title, format} = this.options;
    const courses = this.values.map((values, i) => {
      const known = values.filter((value) => value != null);
      const name = lines.length > 1 ? `${lines[i].name}: ` : '';
      if (known.length === 0) return `${name}nothing reported yet`;
      return `${name}from ${format(known[0])} to ${format(known.at(-1))}, lowest ${format(Math.min(...known))}, highest ${format(Math.max(...known))}`;
    });
    return `${title} against ${this.axis.label}. Up to ${whereIs(this.points, this.points.length - 1, this.axis)}: ${courses.join('; ')}.`;
  }
}
