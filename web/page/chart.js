// SPDX-License-Identifier: Apache-2.0
//
// The one chart renderer, for the live page and for reports. A chart is plain data; ggctl/report/chart.h has the same fields.
//
//   title, unit   text; `percent: true` writes values as percentages (0.5 is 50%)
//   series        [{name, y}], where null in `y` is an unknown value. Optional: `x` (replaces the chart's), `low` and `high` (a range
//                 around `y`), `faint` ([{x, y}], thin lines behind it), `flat` (a value is repeated until the next evaluation: each
//                 new one is a point), `gaps` (null breaks the line)
//   x, against    ascending positions, and the key of AXES that says what they are (default: epoch)
//   kind          lines (default); bars, of one value per series; heat, a row of ratios per series, where y[i] covers x[i - 1] to x[i]
//   log, zero     the y axis is logarithmic; it includes 0
//   marks         [{x, label, warning}], ascending: dotted lines across the chart
//   breaks        values of x that no line, range or cell leads to, because nothing ran before them
//   explain, note a tooltip for the title; a sentence below the chart

import {h, newId, set, setText, show, svg} from './dom.js';
import {fixed, NONE, percent, plain} from './format.js';
import {AXES, extent, linear, nearest, yAxis} from './scale.js';

const COLOURS = 7;  // in charts.css; with its dashes, 28 series look different
const DASHES = 4;
const LETTER = 7;  // pixels, roughly
const LABEL_ROOM = 32;  // marks that are closer share a label
const HEAT_LEVELS = [[0, 'usual'], [1.1, '1.1×'], [1.25, '1.25×'], [1.5, '1.5×'], [2, '2×'], [3, '3× or more']];  // from a ratio on
const UNIT_FORMATS = new Map([['loss', fixed], ['steps', (value) => `${fixed(value, 2)} steps`]]);

const styleOf = (i) => `line-${i % COLOURS} dash-${i % DASHES}`;
const levelOf = (ratio) => (ratio == null ? -1 : HEAT_LEVELS.findLastIndex(([from]) => ratio >= from));
const lastKnown = (values) => values.findLastIndex((value) => value != null);
const label = (x, y, anchor, text, more = {}) => svg('text', {x, y, 'text-anchor': anchor, ...more}, text);

/** Cuts in the middle, because both ends of a name matter. */
function shorten(name, pixels) {
  const letters = [...name];
  const half = Math.max(2, Math.floor(pixels / LETTER / 2));
  return letters.length <= 2 * half + 1 ? name : [...letters.slice(0, half), '…', ...letters.slice(-half)].join('');
}

const isRepeated = (y, i) => y[i] === y[i - 1];

function linePath({x, y, flat, gaps, breaks}, toX, toY) {
  let path = '';
  let broken = true;
  y.forEach((value, i) => {
    broken ||= breaks.includes(x[i]);
    if (value == null || (flat && isRepeated(y, i))) return;
    const [left, top] = [toX(x[i]), toY(value)];
    if (broken || (gaps && y[i - 1] == null)) path += `M${left} ${top}h.1`;  // a single point would not be seen
    else path += `L${left} ${top}`;
    broken = false;
  });
  return path;
}

function pointShapes({x, y, flat}, style, toX, toY) {
  return y.flatMap((value, i) => (!flat || value == null || isRepeated(y, i) ? [] :
    [svg('circle', {class: `dot evaluation ${style}`, r: 3, cx: toX(x[i]), cy: toY(value)})]));
}

function bandPath({x, low, high, breaks}, toX, toY) {
  const parts = [[]];
  for (const i of low.keys()) {
    if (breaks.includes(x[i])) parts.push([]);
    if (low[i] != null && high[i] != null) parts.at(-1).push(i);
  }
  const edge = (indices, values) => indices.map((i) => `${toX(x[i])} ${toY(values[i])}`).join('L');
  return parts.filter((part) => part.length > 1).map((part) => `M${edge(part, high)}L${edge(part.reverse(), low)}Z`).join('');
}

function markShapes(marks, toX, top, bottom) {
  const groups = [];
  for (const mark of marks.filter((each) => each.label)) {
    if (groups.length > 0 && toX(mark.x) < toX(groups.at(-1)[0].x) + LABEL_ROOM) groups.at(-1).push(mark);
    else groups.push([mark]);
  }
  const style = (group) => (group.some((mark) => mark.warning) ? 'mark warning' : 'mark');
  return [
    ...marks.map((mark) => svg('path', {class: style([mark]), d: `M${toX(mark.x)} ${top}V${bottom}`})),
    ...groups.map((group) => label(toX(group[0].x), top - 5, 'middle',
      group.length > 1 ? `${group[0].label}–${group.at(-1).label}` : group[0].label, {class: style(group)}))];
}

/** Fills in the defaults, and drops what a logarithmic axis cannot show and the cells of breaks. */
function complete(data) {
  const {breaks = []} = data;
  const isHidden = (value, i) => (data.log && !(value > 0)) || (data.kind === 'heat' && breaks.includes(data.x?.[i]));
  const shown = (values = []) => values.map((value, i) => (isHidden(value, i) ? null : value));
  const fill = (line) => ({...line, breaks, x: line.x ?? data.x, y: shown(line.y), low: shown(line.low), high: shown(line.high), faint: (line.faint ?? []).map(fill)});
  return {kind: 'lines', against: 'epoch', marks: [], ...data, series: data.series.map(fill)};
}

/**
 * Shows a chart in `element`, and redraws it when the width changes. Options:
 *   standalone  taller, with axis names; for a page that does not say what the axes are
 *   quiet       shows numbers only under the pointer
 *   onPick(x)   hears where the pointer is (null: gone), and must call `pick`; lets charts share a cursor
 *   tell(row, i)  the text for a cell of a heat map
 */
export class Chart {
  constructor(options = {}) {
    this.options = {onPick: (x) => this.pick(x), ...options};
    this.title = h('h3', {id: newId('chart')});
    this.readout = h('span', {class: 'readout'});
    this.legend = h('p', {class: 'legend'});
    this.picture = svg('svg', {role: 'img', 'aria-labelledby': this.title.id});
    this.cursor = svg('g');
    this.summary = h('p', {class: 'visually-hidden'});
    this.note = h('p', {class: 'note'});
    this.element = h('figure', {class: 'card chart'}, h('figcaption', {}, this.title, this.readout), this.legend, this.picture, this.summary, this.note);
    this.picture.addEventListener('pointermove', (event) => {
      const {left, top} = this.picture.getBoundingClientRect();
      this.pointAt?.(event.clientX - left, event.clientY - top);
    });
    this.picture.addEventListener('pointerleave', () => this.options.onPick(null));
    new ResizeObserver(() => this.data && this.measure() !== this.width && this.draw()).observe(this.element);
  }

  update(data) {
    this.data = complete(data);
    const {title, explain, kind, series, note} = this.data;
    this.format = data.percent ? percent : UNIT_FORMATS.get(data.unit) ?? plain;
    this.axis = AXES[this.data.against];
    setText(this.title, title);
    set(this.title, 'title', explain);
    this.element.classList.toggle('wide', kind === 'heat');
    const missing = series.filter(({y}) => lastKnown(y) < 0);
    setText(this.note, [note, missing.length > 0 && `No values to draw: ${missing.map(({name}) => name || title).join(', ')}.`].filter(Boolean).join(' '));
    show(this.picture, missing.length < series.length);  // empty axes would look like a fault
    this.draw();
  }

  measure() {
    return Math.round(this.picture.getBoundingClientRect().width);
  }

  draw() {
    this.width = this.measure();
    if (this.width === 0) return;
    const {shapes, height, legend = []} = {lines: this.lines, bars: this.bars, heat: this.heat}[this.data.kind].call(this);
    set(this.picture, 'height', height);
    set(this.picture, 'viewBox', `0 0 ${this.width} ${height}`);
    this.picture.replaceChildren(...shapes, this.cursor);
    this.legend.replaceChildren(...legend);
    this.pick(this.picked ?? null);
  }

  /** The x axis and the marks around a plot of `plotHeight` pixels. */
  frame(left, plotHeight) {
    const {axis, width, data: {series, marks}, options: {standalone}} = this;
    const [low, high] = extent([...series.flatMap((line) => [line, ...line.faint]).flatMap(({x}) => x), axis.from]);
    const right = width - 10;
    const top = marks.some((mark) => mark.label) ? 20 : 8;
    const bottom = top + plotHeight;
    const toX = linear(low, high, left, right);
    const shapes = [
      ...axis.ticks(low, high, Math.max(2, Math.min(6, (right - left) / 55)))
        .map((value) => label(toX(value), bottom + 17, toX(value) > right - 15 ? 'end' : 'middle', axis.tick(value))),
      ...(standalone ? [label((left + right) / 2, bottom + 35, 'middle', axis.label)] : []),
      ...markShapes(marks.filter(({x}) => x >= low && x <= high), toX, top, bottom)];
    return {shapes, toX, top, bottom, right, height: bottom + (standalone ? 40 : 22)};
  }

  lines() {
    const {data, data: {series}, options: {standalone}} = this;
    const {ticks, scale} = yAxis(series.flatMap((line) => [line, ...line.faint]).flatMap(({y, low, high}) => [...y, ...low, ...high]), data);
    const texts = ticks.map((value) => (data.percent ? `${plain(value * 100, 8)}%` : plain(value, 8)));
    const left = Math.max(48, ...texts.map((text) => text.length * LETTER + 8)) + (standalone ? 18 : 0);
    const {shapes, toX, top, bottom, right, height} = this.frame(left, standalone ? 230 : 140);
    const toY = scale(bottom, top);
    this.plot = {toX, toY, top, bottom};
    const xs = series.flatMap(({x}) => x);
    this.pointAt = (x) => this.options.onPick(xs[nearest(xs.map(toX), x)]);
    setText(this.summary, this.describe());
    const unit = `${data.unit ?? ''}${data.log ? ' (log scale)' : ''}`;
    return {height, shapes: [
      ...ticks.flatMap((value, i) => [svg('path', {class: 'rule', d: `M${left} ${toY(value)}H${right}`}), label(left - 6, toY(value) + 4, 'end', texts[i])]),
      ...(standalone ? [label(-(top + bottom) / 2, 12, 'middle', unit, {transform: 'rotate(-90)'})] : []),
      ...shapes,
      ...series.flatMap((line, i) => [
        svg('path', {class: `band ${styleOf(i)}`, d: bandPath(line, toX, toY)}),
        ...line.faint.map((faint) => svg('path', {class: `line faint ${styleOf(i)}`, d: linePath(faint, toX, toY)}))]),
      ...series.map((line, i) => svg('path', {class: `line ${styleOf(i)}`, d: linePath(line, toX, toY)})),
      ...series.flatMap((line, i) => pointShapes(line, styleOf(i), toX, toY))],
    legend: series.flatMap(({name, y}, i) => (!name || lastKnown(y) < 0 ? [] :
      [h('span', {}, svg('svg', {'aria-hidden': 'true', width: 26, height: 8}, svg('path', {class: `sample ${styleOf(i)}`, d: 'M0 4H26'})), name)]))};
  }

  bars() {
    const {series} = this.data;
    const toX = linear(0, extent(series.flatMap(({y, high}) => [...y, ...high]))[1], 0, this.width - 60);
    setText(this.summary, series.map(({name, y}) => `${name}: ${this.format(y[0])}`).join('; '));
    return {height: series.length * 38, shapes: series.flatMap(({name, y: [value], low: [low = value], high: [high = value]}, i) => {
      const top = i * 38 + 18;
      return [label(0, top - 5, 'start', shorten(name, this.width)), ...(value == null ? [] : [
        svg('path', {class: `fill ${styleOf(i)}`, d: `M0 ${top}H${Math.max(1, toX(value))}v14H0z`}),
        svg('path', {class: 'spread', d: `M${Math.max(0, toX(low))} ${top + 7}H${toX(high)}`}),
        label(toX(high) + 6, top + 11, 'start', this.format(value))])];
    })};
  }

  heat() {
    const {series} = this.data;
    const pitch = Math.max(7, Math.min(22, Math.floor(360 / series.length)));
    const room = Math.min(170, this.width / 4);
    const names = series.map(({name}) => shorten(name || NONE, room));
    const left = Math.max(...names.map((name) => name.length)) * LETTER + 12;
    const {shapes, toX, top, height} = this.frame(left, series.length * pitch);
    const paths = HEAT_LEVELS.map(() => '');
    series.forEach(({x, y}, row) => {
      // Neighbours of one colour are one rectangle.
      for (let i = 1, from = toX(x[0]); i < y.length; ++i) {
        const level = levelOf(y[i]);
        if (level === levelOf(y[i + 1])) continue;
        if (level >= 0) paths[level] += `M${from} ${top + row * pitch}H${toX(x[i])}v${pitch - 1}H${from}z`;
        from = toX(x[i]);
      }
    });
    this.pointAt = (across, down) => {
      const row = Math.floor((down - top) / pitch);
      if (!series[row] || across < left) return setText(this.readout, '');
      const {name, x, y} = series[row];
      const i = Math.max(1, x.findLastIndex((value) => toX(value) < across) + 1);
      const text = y[i] == null ? 'not there' : `${y[i].toFixed(2)}×${this.options.tell?.(row, i) ?? ''}`;
      setText(this.readout, i < x.length ? `${name} at ${this.axis.at(x[i])}: ${text}` : '');
    };
    return {height, shapes: [
      ...paths.map((d, level) => svg('path', {class: `fill heat-${level}`, d})), ...shapes,
      ...names.flatMap((name, i) => (i % Math.ceil(12 / pitch) ? [] : [label(left - 6, top + (i + 0.5) * pitch + 3.5, 'end', name)]))],
    legend: [`${this.data.unit}: `, ...HEAT_LEVELS.map(([, text], level) => h('span', {class: `key heat-${level}`}, text))]};
  }

  /** Shows the numbers at a position on the x axis; null: the newest known ones. */
  pick(at) {
    this.picked = at;
    if (!this.plot) return setText(this.readout, '');  // no lines, or not drawn yet
    const {format, data: {series}, plot: {toX, toY, top, bottom}, options: {standalone, quiet}} = this;
    const parts = standalone && at !== null ? [`${this.axis.at(at)}: `] : [];
    const shapes = at === null ? [] : [svg('path', {class: 'cursor', d: `M${toX(at)} ${top}V${bottom}`})];
    series.forEach(({x, y, low, high}, number) => {
      const i = at === null ? lastKnown(y) : at >= x[0] && at <= x.at(-1) ? nearest(x, at) : -1;
      parts.push(h('strong', {class: series.length > 1 && `key ${styleOf(number)}`}, y[i] == null ? NONE : format(y[i])));
      if (low[i] != null && low[i] !== high[i]) parts.push(` ${format(low[i])} to ${format(high[i])}`);
      if (y[i] != null && (at !== null || standalone)) shapes.push(svg('circle', {class: `dot ${styleOf(number)}`, r: 3.5, cx: toX(x[i]), cy: toY(y[i])}));
    });
    this.readout.replaceChildren(...(at === null && quiet ? [] : parts));
    this.cursor.replaceChildren(...shapes);
  }

  /** The lines in a sentence, for screen readers. */
  describe() {
    const {format, axis, data: {series, title}} = this;
    const courses = series.filter(({y}) => lastKnown(y) >= 0).map(({name, y}) => {
      const known = y.filter((value) => value != null);
      const [low, high] = extent(known);
      return `${name ? `${name}: ` : ''}from ${format(known[0])} to ${format(known.at(-1))}, lowest ${format(low)}, highest ${format(high)}`;
    });
    return `${title} against ${axis.label}. Up to ${axis.at(extent(series.flatMap(({x}) => x))[1])}: ${courses.join('; ')}.`;
  }
}
