// SPDX-License-Identifier: Apache-2.0
//
// The top of a job's page: its state, why it waits, how far it is, its newest numbers.

import {ddpFacts, hasKnownLength, runsDdp} from './ddp.js';
import {h, keepChildren, set, setText, show} from './dom.js';
import {count, duration, epochs, exposed, fixed, percent, plain, secondsSince, steps} from './format.js';
import {countMembers, drawBar, drawState, isOver, percentDone, resultModel, trains} from './job_state.js';
import {riskFacts} from './risks.js';
import {algorithmOf, countsSteps, epochTitle, loggedNames, loggedValue, runsScript, throughputText, workloadOf} from './script.js';
import {speedUseFacts} from './speed_use.js';
import {addWorkerCommand} from './worker_advice.js';

const STALLED_AFTER_MS = 10000;
const STABLE_PERCENT = 5;  // before that the estimate still moves a lot

/** Names with values, for `dl`. */
export class Facts {
  constructor(kind) {
    this.element = h('dl', {class: kind});
  }

  /** facts: [[name, text, explanation, scope], ...]. The scope is always visible: it tells apart figures of one name. */
  update(facts) {
    keepChildren(this.element, facts, ([name]) => name,
      ([name, , , scope]) => h('div', {}, h('dt', {}, name), h('dd'), scope ? h('dd', {class: 'scope'}) : null),
      (element, [, text, explain, scope]) => {
        set(element, 'title', explain);
        setText(element.children[1], text);
        if (scope) setText(element.children[2], scope);
      });
  }
}

function subtitleOf(job) {
  const {started, finished} = job.status;
  const when = finished ? `took ${duration((Date.parse(finished) - Date.parse(started ?? finished)) / 1000)}, ended ${duration(secondsSince(finished))} ago` :
    started ? `for ${duration(secondsSince(started))}` : `submitted ${duration(secondsSince(job.metadata.created))} ago`;
  return [workloadOf(job), algorithmOf(job), trains(job) && job.status.reason, when, job.status.owner && `by ${job.status.owner}`].filter(Boolean).join(' · ');
}

/** Why it does not train, or did not come to its end: [kind, heading, reason, what to do], or null. */
function noticeOf(job, server) {
  const {state, reason} = job.status;
  if (state === 'Pending') return ['waits', 'The job is waiting', reason, addWorkerCommand(server, job)];
  if (state === 'Paused') return ['waits', 'The job is paused', reason, `ggctl resume ${job.metadata.name}`];
  if (state === 'Failed') return ['failed', 'The job failed', reason, `ggctl ${runsScript(job) ? 'logs' : 'describe job'} ${job.metadata.name}`];
  if (state === 'Starting') return ['waits', 'The job is starting', reason || 'The workers are loading their data.', null];
  return reason && !trains(job) && state !== 'Succeeded' ? ['waits', state, reason, null] : null;
}

function progressFacts(job) {
  const {progress} = job.status;
  const eta = duration(progress.eta_seconds);
  const hasEta = trains(job) && hasKnownLength(job) && progress.eta_seconds !== null;
  return [
    ...(runsDdp(job) ? [] : [[epochTitle(job), epochs(progress)]]),
    ['Step', steps(progress), 'Steps done by the slowest worker'],
    ...(hasEta ? [['ETA', percentDone(job) < STABLE_PERCENT ? `~${eta}` : eta, 'Estimated time remaining']] : []),
  ];
}

/** The averaged model's figure if there is one, else that of the replicas. */
function testFact({progress, result}) {
  const [name, key, format] = progress.regression ? ['Test loss', 'test_loss', fixed] : ['Test accuracy', 'test_accuracy', (value) => percent(value, 2)];
  const averaged = result?.[key] ?? null;
  return [name, format(averaged ?? progress[key]), null, averaged === null ? 'replicas, last evaluation' : resultModel(result)];
}

function newestNumbers(job) {
  const {progress, result} = job.status;
  // Without workers the coordinator reports zeros, which say nothing about the run.
  const run = result ?? (progress.samples_per_second > 0 ? progress : {});
  const learning = runsScript(job) ?
    loggedNames([progress]).map((name) => [name, plain(loggedValue(progress, name), 5), 'Mean over the workers', 'last logged']) :
    [['Training loss', fixed(progress.loss), 'Mean over the workers', result ? 'mean of the last epoch' : 'latest step'], testFact(job.status)];
  const [rate, explain] = countsSteps(job) ? ['Steps/s', 'Mean over the workers'] : ['Samples/s', 'Total over all workers'];
  return [
    ...learning,
    [rate, throughputText(job, (result ?? progress).samples_per_second), explain, result ? 'whole run' : 'latest steps'],
    ...speedUseFacts(job),
    ['Exposed communication', percent(exposed(run)), 'Share of step time spent waiting for partners', 'whole run'],
    ...(runsScript(job) ? [] :
      [['Sample ring wait', percent(run.ring_wait_ratio), 'Share of step time spent waiting for samples from a neighbour', 'whole run']]),
    ...ddpFacts(job),
    ...riskFacts(job),
    ['Workers', `${countMembers(job)}/${job.spec.workers.max}`],
  ];
}

export class JobSummary {
  constructor(name) {
    this.heading = h('h1', {tabindex: -1}, name);
    this.state = h('span');
    this.subtitle = h('p', {class: 'subtitle'});
    this.noticeTitle = h('h2');
    this.noticeText = h('p');
    this.noticeCommand = h('pre', {tabindex: 0});
    this.notice = h('section', {class: 'card notice', hidden: true, 'aria-label': 'Why'}, this.noticeTitle, this.noticeText, this.noticeCommand);
    this.bar = h('div', {class: 'bar'});
    this.percent = h('span', {class: 'percent'});
    this.barRow = h('div', {class: 'bar-row'}, this.percent, this.bar);
    this.facts = new Facts('facts');
    this.stalled = h('p', {class: 'stalled', hidden: true});
    this.numbers = new Facts('tiles');
    this.progress = h('section', {class: 'card progress', hidden: true, 'aria-label': 'Progress'},
      this.barRow, this.facts.element, this.stalled, this.numbers.element);
    this.element = h('div', {}, h('div', {class: 'title'}, this.heading, this.state), this.subtitle, this.notice, this.progress);
    this.advanced = {step: null, at: 0};
  }

  update(job, server) {
    setText(this.heading, job.metadata.name);
    drawState(this.state, job.status.state);
    setText(this.subtitle, subtitleOf(job));
    this.updateNotice(noticeOf(job, server));
    const begun = (job.status.progress?.step ?? 0) > 0;
    // A job that waits for its restart may have no step, but it has a save.
    const lasting = [...ddpFacts(job), ...riskFacts(job)];
    show(this.progress, begun || lasting.length > 0);
    show(this.barRow, begun && hasKnownLength(job));
    this.facts.update(begun ? progressFacts(job) : []);
    this.numbers.update(begun ? newestNumbers(job) : lasting);
    if (!begun) {
      show(this.stalled, false);
      return;
    }
    drawBar(this.bar, job, 'Progress');
    const done = percentDone(job);
    setText(this.percent, done === null ? '' : `${Math.floor(done)}%`);
    this.updateStalled(job);
  }

  updateNotice(notice) {
    show(this.notice, notice !== null);
    if (notice === null) return;
    const [kind, title, reason, command] = notice;
    set(this.notice, 'class', `card notice ${kind}`);
    setText(this.noticeTitle, title);
    setText(this.noticeText, reason);
    show(this.noticeCommand, command !== null);
    setText(this.noticeCommand, command ?? '');
  }

  updateStalled(job) {
    const {step} = job.status.progress;
    const now = performance.now();
    if (step !== this.advanced.step) this.advanced = {step, at: now};
    const stalled = trains(job) && !isOver(job) && now - this.advanced.at >= STALLED_AFTER_MS;
    show(this.stalled, stalled);
    if (!stalled) return;
    const hint = runsScript(job) ? 'The script may be evaluating or saving.' : `${count(countMembers(job), 'worker')}: the table below shows which is behind.`;
    setText(this.stalled, `No step for ${duration((now - this.advanced.at) / 1000)}. ${hint}`);
  }
}
