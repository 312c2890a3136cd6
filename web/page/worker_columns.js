// SPDX-License-Identifier: Apache-2.0
//
// What tables say about a worker, as `ggctl get workers` and `describe job` do.

import {h, set, setText} from './dom.js';
import {duration, exposed, fixed, percent, plain, secondsSince, thousands} from './format.js';
import {siteOf, transportOf} from './links.js';

const active = (worker) => worker.rank !== null && worker.job !== '';
const labels = (worker) => Object.entries(worker.topology).map((pair) => pair.join('=')).join(', ');
const number = (title, value, text, more = {}) => ({title, value, text: (worker) => text(value(worker)), number: true, ...more});

function drawState(cell, worker) {
  const badge = cell.firstElementChild ?? cell.appendChild(h('span'));
  set(badge, 'class', `state worker-${worker.state.replace(/[^a-z]/g, '')}`);
  setText(badge, worker.state + (worker.drained ? ', drained' : ''));
}

function drawJob(cell, worker) {
  if (!worker.job) return cell.replaceChildren();
  const link = cell.firstElementChild ?? cell.appendChild(h('a'));
  set(link, 'href', `#/jobs/${encodeURIComponent(worker.job)}`);
  setText(link, worker.job);
}

const COLUMNS = {
  rank: {title: 'Rank', value: (worker) => worker.rank, number: true},
  name: {title: 'Name', value: (worker) => worker.name, head: true},
  state: {title: 'State', value: (worker) => worker.state, draw: drawState},
  job: {title: 'Job', value: (worker) => worker.job, draw: drawJob, optional: true},
  step: number('Step', (worker) => (active(worker) ? worker.step : null), thousands),
  loss: number('Loss', (worker) => (active(worker) && worker.step > 0 ? worker.loss : null), fixed),
  speed: number('Samples/s', (worker) => (active(worker) ? worker.samples_per_second : null), thousands),
  steps: number('Steps/s', (worker) => (active(worker) ? worker.samples_per_second : null), (value) => plain(value, 3)),
  exposed: number('Exposed', (worker) => (active(worker) ? exposed(worker) : null), percent,
    {explain: 'Share of step time spent waiting for partners', minor: true}),
  ring: number('Ring wait', (worker) => (active(worker) ? worker.ring_wait_ratio : null), percent,
    {explain: 'Share of step time spent waiting on the sample ring', minor: true}),
  skipped: number('Skipped', (worker) => (active(worker) ? worker.skipped_exchanges : null), thousands,
    {explain: 'Exchanges that were skipped', minor: true}),
  host: {title: 'Host', value: (worker) => worker.host, minor: true},
  site: {title: 'Site', value: siteOf, minor: true, optional: true},
  topology: {title: 'Labels', value: labels, minor: true, optional: true},
  transport: {title: 'Transport', value: transportOf, minor: true},
  device: {title: 'Device', value: (worker) => worker.device, minor: true},
  scripts: {title: 'Scripts', value: (worker) => (worker.runs_scripts ? 'allowed' : ''), minor: true, optional: true},
  heartbeat: number('Heartbeat', (worker) => secondsSince(worker.last_heartbeat), duration, {explain: 'Time since the last heartbeat', minor: true, optional: true}),
  reason: {title: 'Reason', value: (worker) => worker.reason, minor: true, words: true, optional: true},
};

export const workerColumns = (...names) => names.map((name) => COLUMNS[name]);
