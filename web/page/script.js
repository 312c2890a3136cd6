// SPDX-License-Identifier: Apache-2.0
//
// What a script job shows in place of model, data and accuracy, as ggctl/output/views/script_job.h does.

import {runsDdp} from './ddp.js';
import {plain, thousands} from './format.js';
import {countMembers} from './job_state.js';

const MAX_NAMES = 32;
const FIRST_NAMES = ['loss', 'val_loss'];

export const runsScript = (job) => (job.spec.script?.command?.length ?? 0) > 0;

/** The script draws its own batches: what the documents call samples are the steps of all workers. */
export const countsSteps = (job) => job.status.conditions.some(({type}) => type === 'CountsSteps');

/** What the documents count as epochs. */
export const epochTitle = (job) => (job.status.conditions.some(({type}) => type === 'CountsRounds') ? 'Round' : 'Epoch');

/** As one would type it in a shell. */
export function commandText(words) {
  return words.map((word) => (/^[\w%+,./:=@-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`)).join(' ');
}

/** What the job trains: a command, a file or a model of the zoo. */
export function workloadOf(job) {
  return runsScript(job) ? commandText(job.spec.script.command) : job.spec.model.file || job.spec.model.name;
}

/** The names that any of the documents has logged: loss, val_loss, then the others. */
export function loggedNames(documents) {
  const names = new Set(documents.flatMap((each) => Object.keys(each?.logged ?? {})));
  return [...FIRST_NAMES.filter((name) => names.delete(name)), ...[...names].sort()].slice(0, MAX_NAMES);
}

/** Null if it is missing or not finite. A name may be that of a property of all objects, such as "constructor". */
export function loggedValue({logged = {}}, name) {
  return Object.hasOwn(logged, name) ? logged[name] : null;
}

/** The job's samples per second; where samples are not known, one worker's steps per second. */
export function throughputText(job, samplesPerSecond) {
  return countsSteps(job) ? plain(samplesPerSecond / Math.max(1, countMembers(job)), 3) : thousands(samplesPerSecond);
}

// An unchanged DDP program averages its gradients itself, whatever its job's fields say.
export const algorithmOf = (job) => (runsDdp(job) ? 'ddp' : job.spec.exchange.algorithm);
