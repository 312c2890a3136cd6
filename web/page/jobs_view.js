// SPDX-License-Identifier: Apache-2.0
//
// #/jobs: all jobs, those that are not over first.

import {get} from './api.js';
import {hasKnownLength, runsDdp} from './ddp.js';
import {h, set, setText, show} from './dom.js';
import {count, duration, epochs, fixed, percent, plain, secondsSince, steps, thousands} from './format.js';
import {accuracyOf, countMembers, drawBar, drawState, isOver, percentDone, trains} from './job_state.js';
import {algorithmOf, countsSteps, epochTitle, loggedNames, loggedValue, runsScript, throughputText, workloadOf} from './script.js';
import {Table} from './table.js';
import {addWorkerCommand} from './worker_advice.js';

const PAUSE_MS = 1500;
const MAX_WORKLOAD = 40;  // characters of a command
const MAX_LOGGED = 2;

// Those that train come first, then those that wait to.
const urgency = (job) => (trains(job) ? 0 : isOver(job) ? 2 : 1);
const begun = (job) => (job.status.progress?.step ?? 0) > 0;

/** A name can be used again once its job is over: older ones are found by their id. */
function withAddresses(jobs) {
  const newest = new Map(jobs.map((job) => [job.metadata.name, job]));
  return jobs.map((job) => ({job, address: newest.get(job.metadata.name) === job ? job.metadata.name : job.metadata.id}));
}

function drawName(cell, {job, address}) {
  const link = cell.firstElementChild ?? cell.appendChild(h('a'));
  const below = cell.children[1] ?? cell.appendChild(h('span', {class: 'below'}));
  set(link, 'href', `#/jobs/${encodeURIComponent(address)}`);
  setText(link, job.metadata.name);
  const workload = [...workloadOf(job)];
  const shown = workload.length > MAX_WORKLOAD && runsScript(job) ? [...workload.slice(0, MAX_WORKLOAD), '…'] : workload;
  setText(below, `${shown.join('')}, ${algorithmOf(job)}`);
}

function positionOf(job) {
  const {progress} = job.status;
  return runsDdp(job) ? `step ${steps(progress)}` : `${epochTitle(job).toLowerCase()} ${epochs(progress)}`;
}

function drawProgress(cell, {job}) {
  drawBar(cell, job, `Progress of ${job.metadata.name}`);
  show(cell.firstElementChild, hasKnownLength(job));
  const text = cell.children[1] ?? cell.appendChild(h('span', {class: 'below'}));
  const done = percentDone(job);
  setText(text, !begun(job) ? job.status.reason : `${done === null ? '' : `${Math.floor(done)}%, `}${positionOf(job)}`);
}

const progressOf = (row) => row.job.status.progress;

function loggedText(row) {
  const names = loggedNames([progressOf(row)]).filter((name) => name !== 'loss').slice(0, MAX_LOGGED);
  return names.map((name) => `${name} ${plain(loggedValue(progressOf(row), name))}`).join(', ');
}

function rateText(row) {
  if (!begun(row.job)) return thousands(null);
  return throughputText(row.job, progressOf(row).samples_per_second) + (countsSteps(row.job) ? ' steps/s' : '');
}

const COLUMNS = [
  {title: 'Name', value: ({job}) => job.metadata.name, draw: drawName, head: true},
  {title: 'State', value: ({job}) => job.status.state, draw: (cell, {job}) => drawState(cell, job.status.state)},
  {title: 'Progress', value: ({job}) => percentDone(job), draw: drawProgress, number: true},
  {title: 'ETA', explain: 'Estimated time remaining', value: (row) => (trains(row.job) ? progressOf(row)?.eta_seconds : null),
    text: (row) => (trains(row.job) && hasKnownLength(row.job) ? duration(progressOf(row)?.eta_seconds) : ''), number: true},
  {title: 'Accuracy', explain: 'On the test set', value: ({job}) => accuracyOf(job), text: ({job}) => percent(accuracyOf(job)), number: true},
  {title: 'Logged', explain: 'Newest numbers of a script', value: loggedText, words: true, optional: true},
  {title: 'Training loss', value: (row) => (begun(row.job) ? progressOf(row).loss : null),
    text: (row) => fixed(begun(row.job) ? progressOf(row).loss : null), number: true, minor: true},
  {title: 'Samples/s', value: (row) => (begun(row.job) ? progressOf(row).samples_per_second : null),
    text: rateText, number: true, minor: true},
  {title: 'Workers', value: ({job}) => countMembers(job), text: ({job}) => `${countMembers(job)}/${job.spec.workers.max}`, number: true, minor: true},
  {title: 'Age', value: ({job}) => secondsSince(job.metadata.created), text: ({job}) => duration(secondsSince(job.metadata.created)), number: true, minor: true},
];

export class JobsView {
  constructor() {
    this.title = 'Jobs';
    this.count = h('p', {class: 'subtitle'});
    this.table = new Table({caption: 'Jobs', key: ({job}) => job.metadata.id, columns: COLUMNS, stack: true});
    this.table.element.classList.add('card');
    this.addWorker = h('pre', {tabindex: 0});
    this.empty = h('section', {class: 'card empty', hidden: true},
      h('h2', {}, 'No jobs yet'),
      h('p', {}, 'Submit one, and it appears here:'),
      h('pre', {tabindex: 0}, 'ggctl submit -f examples/fashion-lenet.yaml'),
      h('p', {}, 'This job needs four workers. Start each with'),
      this.addWorker);
    this.element = h('div', {}, h('h1', {tabindex: -1}, 'Jobs'), this.count, this.table.element, this.empty);
    show(this.table.element, false);
  }

  async refresh(signal, server) {
    setText(this.addWorker, addWorkerCommand(server));
    const jobs = (await get('jobs?brief=1', signal)).items;
    // The document has the oldest first.
    const rows = withAddresses(jobs).reverse();
    rows.sort((a, b) => urgency(a.job) - urgency(b.job));
    const open = jobs.filter((job) => !isOver(job)).length;
    setText(this.count, jobs.length === 0 ? '' : `${count(open, 'job')} under way, ${thousands(jobs.length - open)} over`);
    show(this.table.element, jobs.length > 0);
    show(this.empty, jobs.length === 0);
    this.table.update(rows);
    return PAUSE_MS;
  }
}
