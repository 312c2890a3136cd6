// SPDX-License-Identifier: Apache-2.0
//
// How to add a worker, which depends on the cluster and on the job.

import {runsScript} from './script.js';

/** Returns the lines to show in a shell. `server` is the document of that name; `job` is optional. */
export function addWorkerCommand(server, job) {
  const dedicated = job?.spec.workers.dedicated;
  const binding = dedicated ? ` --job ${job.metadata.name}` : '';
  const scripts = job && runsScript(job) ? ' --allow-scripts' : '';
  const start = server.issues_tokens ?
    `ggctl join-command  # Run what it prints on each machine${binding && `, with${binding}`}.` :
    `gg-worker --coordinator HOST:7070 --tls DIR${scripts}${binding}`;
  if (!dedicated) return start;
  return [
    '# On Kubernetes, see whether its Job is suspended or its Pods are pending:',
    'kubectl get jobs,pods',
    '# Elsewhere, start workers for this job:',
    start,
  ].join('\n');
}
