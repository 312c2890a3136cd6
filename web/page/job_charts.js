// SPDX-License-Identifier: Apache-2.0
//
// The curves of a job: one cursor and one axis for all of them.

import {LineChart} from './chart.js';
import {h, newId, setText, show} from './dom.js';
import {count, exposed, fixed, NONE, percent, thousands} from './format.js';
import {HeatMap} from './heat_map.js';
import {AXES, forwards, whereIs} from './scale.js';
import {Table} from './table.js';

const MOST_ROWS = 25;
const HOW_TO_READ = 'Each point summarises an interval. Point at a curve to read it.';

const short = (value) => (value >= 100 ? thousands(value) : fixed(value, value >= 10 ? 1 : value >= 1 ? 2 : 3));
const rate = (value) => (value == null ? NONE : String(Number(value.toPrecision(3))));
const share = (value) => percent(value, 0);

// `optional`: not every job reports it. `accuracy`: a regression has none. `inSummary`: see LineChart.
const CHARTS = [
  {title: 'Training loss', explain: 'Mean and range over the workers', format: fixed, inSummary: true,
    lines: [{name: 'mean', value: (point) => point.loss}], band: {low: (point) => point.loss_min, high: (point) => point.loss_max}},
  {title: 'Test loss of the replicas', explain: 'At the last evaluation', format: fixed, optional: true, inSummary: true,
    lines: [{name: 'replicas', value: (point) => point.test_loss, flat: true}]},
  {title: 'Test accuracy of the replicas', explain: 'At the last evaluation', format: percent, tick: share, accuracy: true, inSummary: true,
    lines: [{name: 'replicas', value: (point) => point.test_accuracy, flat: true}]},
  {title: 'Samples per second', explain: 'Total over all workers', format: thousands, zero: true, inSummary: true,
    lines: [{name: 'all workers', value: (point) => point.samples_per_second}]},
  {title: 'Partner distance', explain: 'Distance between the models of partners before mixing: median and range', format: short, zero: true, optional: true,
    lines: [{name: 'median', value: (point) => point.distance_median}], band: {low: (point) => point.distance_min, high: (point) => point.distance_max}},
  {title: 'Waiting', explain: 'Share of step time spent waiting for partners, and for samples from a neighbour', format: percent, tick: share, zero: true, inSummary: true,
    lines: [{name: 'for partners', value: exposed}, {name: 'on the sample ring', value: (point) => point.ring_wait_ratio}]},
  {title: 'Staleness', explain: "Age of the partner's model when it is mixed, in steps", format: (value) => `${fixed(value, 2)} steps`, zero: true, optional: true,
    lines: [{name: 'mean', value: (point) => point.staleness_steps}]},
  {title: 'Learning rate', explain: "Learning rate at the latest step of any worker", format: rate, tick: rate, zero: true,
    lines: [{name: 'rate', value: (point) => point.learning_rate}]},
];

const COLUMNS = [
  {title: 'Step', value: (point) => point.step, text: (point) => thousands(point.step), number: true, head: true},
  {title: 'Epoch', value: (point) => point.epoch, text: (point) => fixed(point.epoch, 1), number: true},
  {title: 'Training loss', value: (point) => point.loss, text: (point) => fixed(point.loss), number: true},
  {title: 'Test loss', value: (point) => point.test_loss, text: (point) => fixed(point.test_loss), number: true, optional: true},
  {title: 'Test accuracy', value: (point) => point.test_accuracy, text: (point) => percent(point.test_accuracy), number: true, optional: true},
  {title: 'Samples/s', value: (point) => point.samples_per_second, text: (point) => thousands(point.samples_per_second), number: true},
  {title: 'Distance', value: (point) => point.distance_median, text: (point) => fixed(point.distance_median, 2), number: true},
  {title: 'Exposed', value: exposed, text: (point) => percent(exposed(point)), number: true},
  {title: 'Ring wait', value: (point) => point.ring_wait_ratio, text: (point) => percent(point.ring_wait_ratio), number: true},
  {title: 'Workers', value: (point) => point.workers, number: true},
];

/** At most MOST_ROWS of the points, evenly, with the last one. */
function some(points) {
  const every = Math.ceil(points.length / MOST_ROWS);
  return points.filter((_, i) => (points.length - 1 - i) % every === 0);
}

export class JobCharts {
  /** `beside`: an element that stands among the charts. */
  constructor(beside) {
    this.axis = AXES.step;
    this.where = h('span', {class: 'readout'});
    const pick = (index) => {
      this.charts.forEach((chart) => chart.pick(index));
      setText(this.where, index === null ? '' : `at ${whereIs(this.shown.points, index, this.axis)}`);
    };
    this.charts = CHARTS.map((options) => new LineChart(options, pick));
    this.heat = new HeatMap();
    this.note = h('p', {class: 'note'});
    this.choice = this.axisChoice();
    this.table = new Table({caption: 'Chart data', key: (point) => point.time, columns: COLUMNS});
    this.details = h('details', {ontoggle: () => this.fillTable()}, h('summary', {}, 'Chart data'), this.table.element);
    const [first, second, ...others] = this.charts.map((chart) => chart.element);
    this.element = h('section', {'aria-label': 'Curves'},
      h('div', {class: 'section-head'}, h('h2', {}, 'Curves'), this.where, this.choice), this.note,
      h('div', {class: 'charts'}, first, second, beside, ...others, this.heat.element), this.details);
  }

  axisChoice() {
    const group = newId('axis');
    const radio = (name) => {
      const input = h('input', {type: 'radio', name: group, value: name, onchange: () => this.against(AXES[name])});
      input.checked = AXES[name] === this.axis;
      return h('label', {}, input, h('span', {}, name));
    };
    return h('fieldset', {class: 'choice'}, h('legend', {class: 'visually-hidden'}, 'Draw against'), ...Object.keys(AXES).map(radio));
  }

  against(axis) {
    this.axis = axis;
    if (this.history) this.update(this.history, this.otherwise, this.regression);
  }

  /** `otherwise`: what to say when there are no points. */
  update(history, otherwise, regression) {
    Object.assign(this, {history, otherwise, regression});
    this.shown = forwards(history, this.axis);
    const {points} = this.shown;
    const drawn = points.length > 0;
    // The partners beside them have something to show all the same.
    this.charts.forEach((chart) => {
      const shown = drawn && !(regression && chart.options.accuracy) && (!chart.options.optional || chart.hasValues(points));
      show(chart.element, shown);
      if (shown) chart.update(points, this.axis);
    });
    this.heat.update(this.shown, this.axis);
    show(this.choice, drawn);
    show(this.details, drawn);
    setText(this.note, drawn ? HOW_TO_READ : otherwise);
    this.fillTable();
  }

  fillTable() {
    if (!this.details.open || !this.history) return;
    const {points} = this.history;
    setText(this.details.firstChild, `Chart data (${count(points.length, 'point')})`);
    this.table.update(some(points));
  }
}
