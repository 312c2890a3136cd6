// SPDX-License-Identifier: Apache-2.0
//
// The curves of a job: one cursor and one axis for all of them.

import {Chart} from './chart.js';
import {runsDdp} from './ddp.js';
import {h, newId, setText, show} from './dom.js';
import {byName, count, exposed, fixed, percent, plain, shortTime, thousands} from './format.js';
import {AXES} from './scale.js';
import {countsSteps, epochTitle, loggedNames, loggedValue, runsScript} from './script.js';
import {stragglerChart} from './stragglers.js';
import {Table} from './table.js';

const MOST_ROWS = 25;
const HOW_TO_READ = 'Each point summarises an interval. Point at a curve to read it.';

// Where a point of a history lies on the axes that the reader can choose.
const POSITIONS = {
  step: (point) => point.steps_run,
  epoch: (point) => point.epoch,
  time: (point, first) => (Date.parse(point.time) - Date.parse(first.time)) / 1000,
};

// Charts as in chart.js, but `y`, `low` and `high` name a key of the history's points. `optional`: not every job reports it.
// `accuracy`: a regression has none. `quiet`: the job's summary shows the current figure, which the older, averaged history would contradict.
const CHARTS = [
  {title: 'Training loss', explain: 'Mean and range over the workers', unit: 'loss', quiet: true, series: [{y: 'loss', low: 'loss_min', high: 'loss_max'}]},
  {title: 'Test loss of the replicas', explain: 'At the last evaluation', unit: 'loss', optional: true, quiet: true, series: [{y: 'test_loss', flat: true}]},
  {title: 'Test accuracy of the replicas', explain: 'At the last evaluation', percent: true, accuracy: true, quiet: true, series: [{y: 'test_accuracy', flat: true}]},
  {title: 'Samples per second', explain: 'Total over all workers', zero: true, quiet: true, series: [{y: 'samples_per_second'}]},
  {title: 'Partner distance', explain: 'Distance between the models of partners before mixing: median and range', zero: true, optional: true,
    series: [{y: 'distance_median', low: 'distance_min', high: 'distance_max'}]},
  {title: 'Waiting', explain: 'Share of step time spent waiting for partners, and for samples from a neighbour', percent: true, zero: true, quiet: true,
    series: [{name: 'for partners', y: 'exposed'}, {name: 'on the sample ring', y: 'ring_wait_ratio'}]},
  {title: 'Staleness', explain: "Age of the partner's model when it is mixed, in steps", unit: 'steps', zero: true, optional: true, series: [{y: 'staleness_steps'}]},
  {title: 'Learning rate', explain: 'Learning rate at the latest step of any worker', zero: true, series: [{y: 'learning_rate'}]},
];

const loggedKey = (name) => `logged ${name}`;

/** The charts of a script job: one for each logged number, and none of what only the built-in engine has. */
function scriptCharts(job, names, points) {
  // The history repeats a number until it is logged again.
  const isSparse = (name) => new Set(points.map((point) => loggedValue(point, name))).size <= points.length / 2;
  const logged = names.map((name) => ({title: name, explain: 'Logged by the script: mean over the workers', quiet: true,
    series: [{y: loggedKey(name), ...(name === 'loss' ? {low: 'loss_min', high: 'loss_max'} : {flat: isSparse(name)})}]}));
  const changes = {
    samples_per_second: countsSteps(job) && {title: 'Steps per second', explain: 'Mean over the workers', series: [{y: 'steps_per_second'}]},
    exposed: {explain: `Share of step time spent waiting for ${runsDdp(job) ? 'other ranks' : 'partners'}`, series: [{y: 'exposed'}]},
  };
  const unknown = ['loss', 'test_loss', 'test_accuracy', ...(runsDdp(job) ? ['distance_median', 'staleness_steps'] : [])];
  const shared = CHARTS.filter(({series}) => !unknown.includes(series[0].y));
  return [...logged, ...shared.map((chart) => ({...chart, ...changes[chart.series[0].y]}))];
}

const COLUMNS = [
  {title: 'Step', value: (point) => point.steps_run, text: (point) => thousands(point.steps_run), number: true, head: true},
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

function scriptColumns(job, names) {
  const number = (title, value) => ({title, value, text: (point) => plain(value(point), 5), number: true});
  const unknown = ['Training loss', 'Ring wait', countsSteps(job) && 'Samples/s', runsDdp(job) && 'Distance'];
  const [step, epoch, ...others] = COLUMNS.filter(({title}) => !unknown.includes(title));
  return [step, ...(runsDdp(job) ? [] : [{...epoch, title: epochTitle(job)}]),
    ...names.map((name) => number(name, (point) => loggedValue(point, name))),
    ...(countsSteps(job) ? [number('Steps/s', stepRate)] : []), ...others];
}

const stepRate = (point) => (point.samples_per_second === null ? null : point.samples_per_second / Math.max(1, point.workers));

/** At most MOST_ROWS of the points, evenly, with the last one. */
function some(points) {
  const every = Math.ceil(points.length / MOST_ROWS);
  return points.filter((_, i) => (points.length - 1 - i) % every === 0);
}

/**
 * The part of a history that goes forwards on an axis, with its positions `x`. When a job goes back to a checkpoint,
 * repeated steps replace the earlier ones.
 */
function forwards(history, axis) {
  const x = history.points.map((point) => POSITIONS[axis](point, history.points[0]));
  const kept = [];
  for (let i = x.length - 1; i >= 0; --i) {
    if (kept.length === 0 || x[i] < x[kept[0]]) kept.unshift(i);
  }
  const pick = (list) => kept.map((i) => list[i]);
  const workers = history.workers.map((worker) => ({...worker,
    slowness: pick(worker.slowness ?? []),
    step_seconds: pick(worker.step_seconds), data_seconds: pick(worker.data_seconds), wait_seconds: pick(worker.wait_seconds)}));
  return {...history, x: pick(x), points: pick(history.points).map((point) => ({...point, exposed: exposed(point)})),
    workers: workers.sort((a, b) => byName(a.worker_id, b.worker_id))};
}

/** Says whether the job was paused or restarted between two points. */
const wasStopped = (before, after) => before.first_view > 0 && before.first_view !== after.first_view;

/** Explains why the step axis ends elsewhere than the job's step number, if it does. */
function renumberingNote({step, steps_run: stepsRun}, job) {
  if (step === stepsRun) return '';
  return ` The curves count the ${count(stepsRun, 'step')} that ran. ` +
    (runsDdp(job) ? 'Other step numbers begin again at each restart.' :
      'Other step numbers, and the total, are rescaled when the global batch changes.');
}

export class JobCharts {
  /** `beside`: an element that stands among the charts. */
  constructor(beside) {
    this.axis = 'step';
    this.where = h('span', {class: 'readout'});
    this.onPick = (x) => {
      this.charts.forEach((chart) => chart.pick(x));
      setText(this.where, x === null ? '' : `at ${AXES[this.axisName].at(x)}`);
    };
    this.beside = beside;
    this.charts = [];
    this.heat = new Chart({tell: (row, i) => {
      const worker = this.shown.workers[row];
      return `: ${shortTime(worker.step_seconds[i])}, ${shortTime(worker.data_seconds[i])} of it for data; waited ${shortTime(worker.wait_seconds[i])}`;
    }});
    show(this.heat.element, false);
    this.note = h('p', {class: 'note'});
    this.choice = this.axisChoice();
    this.details = h('details', {ontoggle: () => this.fillTable()}, h('summary', {}, 'Chart data'));
    this.grid = h('div', {class: 'charts'});
    this.arrange(CHARTS, COLUMNS);
    this.element = h('section', {'aria-label': 'Curves'},
      h('div', {class: 'section-head'}, h('h2', {}, 'Curves'), this.where, this.choice), this.note, this.grid, this.details);
  }

  /** Makes the charts and the table, again only when a script has logged a new name. */
  arrange(charts, columns) {
    const titles = [...charts, ...columns].map(({title}) => title).join('\n');
    if (titles === this.titles) return;
    this.titles = titles;
    this.charts = charts.map(({quiet}) => new Chart({quiet, onPick: this.onPick}));
    for (const chart of this.charts) show(chart.element, false);
    const [first, second, ...others] = this.charts.map((chart) => chart.element);
    this.grid.replaceChildren(first, second, this.beside, ...others, this.heat.element);
    this.table = new Table({caption: 'Chart data', key: (point) => point.time, columns});
    this.details.replaceChildren(this.details.firstChild, this.table.element);
  }

  axisChoice() {
    const group = newId('axis');
    const radio = (name) => {
      const input = h('input', {type: 'radio', name: group, value: name, onchange: () => this.against(name)});
      input.checked = name === this.axis;
      return h('label', {}, input, h('span', {}, name));
    };
    return h('fieldset', {class: 'choice'}, h('legend', {class: 'visually-hidden'}, 'Draw against'), ...Object.keys(POSITIONS).map(radio));
  }

  against(axis) {
    this.axis = axis;
    if (this.history) this.update(this.history, this.otherwise, this.job);
  }

  /** `otherwise`: what to say when there are no points. */
  update(history, otherwise, job) {
    Object.assign(this, {history, otherwise, job});
    const regression = job.status.progress?.regression;
    const names = loggedNames(history.points);
    const charts = runsScript(job) ? scriptCharts(job, names, history.points) : CHARTS;
    this.arrange(charts, runsScript(job) ? scriptColumns(job, names) : COLUMNS);
    this.shown = forwards(history, this.axis);
    const {x, points, workers} = this.shown;
    for (const point of points) {
      point.steps_per_second = stepRate(point);
      for (const name of names) point[loggedKey(name)] = loggedValue(point, name);
    }
    const drawn = points.length > 0;
    const epoch = epochTitle(job).toLowerCase();
    setText(this.choice.querySelector('[value=epoch] + span'), epoch);
    show(this.choice.querySelector('[value=epoch]').parentElement, !runsDdp(job));
    this.axisName = this.axis === 'epoch' ? epoch : this.axis;
    const breaks = x.filter((_, i) => this.axis === 'time' && i > 0 && wasStopped(points[i - 1], points[i]));
    const axis = {x, against: this.axisName, breaks};
    const marks = x.filter((_, i) => i > 0 && points[i].workers !== points[i - 1].workers).map((at) => ({x: at, warning: true}));
    const column = (key) => key && points.map((point) => point[key]);
    // The partners beside them have something to show all the same.
    charts.forEach((chart, i) => {
      const series = chart.series.map((line) => ({...line, y: column(line.y), low: column(line.low), high: column(line.high), gaps: true}));
      const shown = drawn && !(regression && chart.accuracy) && (!chart.optional || series[0].y.some((value) => value != null));
      show(this.charts[i].element, shown);
      if (shown) this.charts[i].update({...chart, ...axis, series, marks});
    });
    show(this.heat.element, workers.length > 1 && points.length > 1);
    if (!this.heat.element.hidden) this.heat.update({...stragglerChart(this.shown, job), ...axis});
    show(this.choice, drawn);
    show(this.details, drawn);
    setText(this.note, drawn ? HOW_TO_READ + renumberingNote(points.at(-1), job) : otherwise);
    this.fillTable();
  }

  fillTable() {
    if (!this.details.open || !this.history) return;
    const {points} = this.history;
    setText(this.details.firstChild, `Chart data (${count(points.length, 'point')})`);
    this.table.update(some(points));
  }
}
