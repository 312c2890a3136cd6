// SPDX-License-Identifier: Apache-2.0
//
// #/jobs/NAME: one job.

import {ask, jobPath} from './api.js';
import {runsDdp} from './ddp.js';
import {h, setText, show} from './dom.js';
import {JobCharts} from './job_charts.js';
import {Checkpoints, Events, Outcome} from './job_details.js';
import {JobLog} from './job_log.js';
import {Settings} from './job_settings.js';
import {countMembers, isOver, percentDone} from './job_state.js';
import {JobSummary} from './job_summary.js';
import {Links} from './links.js';
import {Pager, statesText} from './pager.js';
import {PartnerGraph, stepsToShow} from './partner_graph.js';
import {Restarts} from './risks.js';
import {countsSteps, runsScript} from './script.js';
import {Machines} from './speed_use.js';
import {Table} from './table.js';
import {workerColumns} from './worker_columns.js';

const PAUSE_MS = 1000;
const PAUSE_OVER_MS = 5000;
const HISTORY_MS = 3000;
const LARGE_HISTORY_MS = 15000;  // with all 64 workers that it can have, a history may exceed a megabyte
// A long history of many workers takes a while to make and to send: no more than a tenth of the time goes into it.
const HISTORY_SHARE = 0.1;

/** Lists the columns of the workers' table that say nothing about this job. */
function idleColumns(job) {
  const names = [countsSteps(job) ? 'speed' : 'steps'];
  if (runsScript(job)) names.push('ring');
  if (runsDdp(job)) names.push('skipped');
  if (runsDdp(job) && job.status.workers.every(({loss}) => loss === null)) names.push('loss');
  return workerColumns(...names);
}

export class JobView {
  constructor(name, refreshNow) {
    this.name = name;
    this.summary = new JobSummary(name);
    this.partners = new PartnerGraph(refreshNow);
    this.pager = new Pager({label: 'Pages of workers', onChange: refreshNow});
    this.states = h('span');
    this.charts = new JobCharts(this.partners.element);
    this.workers = new Table({
      caption: 'Workers of this job', key: (worker) => worker.name,
      columns: workerColumns('rank', 'name', 'state', 'step', 'loss', 'speed', 'steps', 'exposed', 'ring', 'skipped', 'host', 'site', 'transport', 'device', 'heartbeat', 'reason')});
    this.members = h('section', {'aria-label': 'Workers'}, h('h2', {}, 'Workers'),
      h('p', {class: 'note'}, "Each worker's own figures, from its latest report.", this.states), this.pager.element, this.workers.element);
    this.workers.element.classList.add('card');
    this.machines = new Machines();
    this.links = new Links();
    this.outcome = new Outcome();
    this.events = new Events();
    this.checkpoints = new Checkpoints();
    this.restarts = new Restarts();
    this.log = new JobLog(name);
    this.settings = new Settings();
    this.missing = h('section', {class: 'card empty', hidden: true}, h('h2', {}, 'Nothing to show'), h('p'),
      h('p', {}, h('a', {href: '#/jobs'}, 'All jobs')));
    this.columns = h('div', {class: 'columns'}, this.outcome.element, this.events.element);
    this.body = h('div', {hidden: true}, this.charts.element, this.machines.element, this.members, this.links.element, this.columns,
      this.restarts.element, this.log.element, this.checkpoints.element, this.settings.element);
    this.element = h('div', {}, h('nav', {class: 'crumbs', 'aria-label': 'Breadcrumb'}, h('a', {href: '#/jobs'}, 'Jobs')),
      this.summary.element, this.missing, this.body);
    this.historyDue = 0;
    this.finalHistoryOf = null;
  }

  /** Of the browser's tab: it tells how far the job is while its reader does something else. */
  get title() {
    return this.job && !isOver(this.job) && percentDone(this.job) !== null ? `${Math.floor(percentDone(this.job))}% ${this.name}` : this.name;
  }

  async refresh(signal, server) {
    const path = jobPath(this.name);
    const {query} = this.pager;
    const [job, refusal] = await ask(`${path}?${query}&fields=1`, signal);
    this.job = job;
    show(this.missing, job === null);
    show(this.body, job !== null);
    setText(this.missing.children[1], refusal ?? '');
    if (job === null) return PAUSE_OVER_MS;
    this.summary.update(job, server);
    const begun = job.status.started !== null || (job.status.progress?.step ?? 0) > 0 || job.status.checkpoints.length > 0;
    show(this.charts.element, begun);
    const total = this.pager.updateFrom(job.worker_counts, job.status.workers);
    show(this.members, total > 0);
    setText(this.states, total > job.status.workers.length ? ` ${statesText(job.worker_counts.states)}.` : '');
    this.workers.update(job.status.workers, idleColumns(job));
    this.machines.update(job);
    this.links.update(job.status.workers);
    this.placeLog(job);
    this.outcome.update(job);
    this.events.update(job.status.events);
    this.restarts.update(job.status.last_restarts ?? []);
    this.checkpoints.update(job.status.checkpoints);
    this.settings.update(job);
    if (begun) await Promise.all([this.refreshHistory(path, job, signal), this.refreshPartners(path, job, signal)]);
    await this.log.refresh(path, signal);
    if (query !== this.pager.query) return 0;
    return isOver(job) ? PAUSE_OVER_MS : PAUSE_MS;
  }

  /** A failed job's traceback belongs right below its summary. */
  placeLog(job) {
    const next = job.status.state === 'Failed' ? this.charts.element : this.checkpoints.element;
    if (this.log.element.nextSibling === next) return;
    next.before(this.log.element);
    this.log.scrollToEnd();  // Moving it has reset its position.
  }

  async refreshHistory(path, job, signal) {
    const over = isOver(job);
    const began = performance.now();
    // Of a job that is over it does not change any more.
    if (over ? this.finalHistoryOf === job.metadata.id : began < this.historyDue) return;
    const [history, refusal] = await ask(`${path}/history`, signal);
    this.charts.update(history ?? {points: [], workers: []}, refusal ?? (over ? 'No history was kept for this job.' : 'Curves appear after the first few steps.'),
      job);
    this.historyDue = began + Math.max(history?.workers_left_out > 0 ? LARGE_HISTORY_MS : HISTORY_MS, (performance.now() - began) / HISTORY_SHARE);
    if (over) this.finalHistoryOf = job.metadata.id;
  }

  async refreshPartners(path, job, signal) {
    const shown = countMembers(job) > 0 && !isOver(job) && !runsDdp(job);
    show(this.partners.element, shown);
    if (!shown || !this.partners.wantsMore) return;
    const steps = stepsToShow(countMembers(job));
    const [partners, refusal] = await ask(`${path}/partners?steps=${steps}`, signal);
    this.partners.update(partners ?? {workers: [], steps: [], note: refusal});
  }
}
