// SPDX-License-Identifier: Apache-2.0
//
// The documents of the server, which are those of `ggctl ... -o json`.

const DEADLINE_MS = 10000;

/** What the server said, in its words. `away`: nobody answered who knows. */
export class ApiError extends Error {
  constructor(message, status) {
    super(message);
    this.status = status;
    this.away = status === undefined || status >= 502;
  }
}

/** The document at a path below /api/v1/; `signal` ends the wait for it. */
export async function get(path, signal) {
  let reply, body;
  try {
    // Relative: the page may be served below a path of a proxy.
    reply = await fetch(`api/v1/${path}`, {cache: 'no-cache', signal: AbortSignal.any([signal, AbortSignal.timeout(DEADLINE_MS)])});
    body = await reply.json();
  } catch (error) {
    signal.throwIfAborted();
    if (error.name === 'TimeoutError') throw new ApiError(`no answer within ${DEADLINE_MS / 1000} s`);
    throw new ApiError(reply ? `the response is not JSON (HTTP ${reply.status})` : 'no connection');
  }
  if (!reply.ok) throw new ApiError(body.error ?? `HTTP ${reply.status}`, reply.status);
  return body;
}

/** The same for what may be missing while the rest is there: [document, null], or [null, what the server said]. */
export async function ask(path, signal) {
  try {
    return [await get(path, signal), null];
  } catch (error) {
    if (!(error instanceof ApiError) || error.away) throw error;
    return [null, error.message];
  }
}

export const jobPath = (name) => `jobs/${encodeURIComponent(name)}`;
