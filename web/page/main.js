// SPDX-License-Identifier: Apache-2.0
//
// The page of a cluster: chooses the view by the address, keeps it fresh, and says when the server is away.

import {get} from './api.js';
import {set, setText, show} from './dom.js';
import {duration, setServerTime} from './format.js';
import {JobView} from './job_view.js';
import {JobsView} from './jobs_view.js';
import {keepFresh} from './refresh.js';
import {offerTheme} from './theme.js';
import {WorkersView} from './workers_view.js';

const SERVER_MS = 10000;

const $ = (id) => document.getElementById(id);
const bell = new EventTarget();
let current = new AbortController();
let server = null;
let serverDue = 0;
let awaySince = null;

const refreshNow = () => bell.dispatchEvent(new Event('ring'));

function viewAt(address) {
  const [, kind, name] = address.match(/^#\/(\w+)(?:\/([^/]+))?/) ?? [];
  if (kind === 'workers') return new WorkersView(refreshNow);
  if (kind !== 'jobs' || !name) return new JobsView();
  try {
    return new JobView(decodeURIComponent(name), refreshNow);
  } catch {  // a broken escape
    return new JobView(name, refreshNow);
  }
}

async function refreshServer(signal) {
  if (performance.now() < serverDue) return;
  server = await get('server', signal);
  setServerTime(server.time);
  setText($('server'), `GossipGraD ${server.version}, up for ${duration(server.uptime_seconds)}`);
  show($('not-ready'), !server.ready);
  setText($('not-ready'), server.ready ? '' : `The coordinator is not ready: ${server.not_ready}`);
  serverDue = performance.now() + SERVER_MS;
}

function tellState(error) {
  const here = error === null;
  set(document.documentElement, 'data-server', here ? 'here' : 'away');
  setText($('connection'), here ? 'live' : error.away ? 'away' : 'trouble');
  show($('away'), !here);
  if (here) {
    awaySince = null;
    return;
  }
  awaySince ??= new Date().toLocaleTimeString();
  serverDue = 0;  // it may be another one that comes back
  setText($('away-text'), error.away ? `The server has not answered since ${awaySince} (${error.message}). The data shown is from that time; the page updates when the server is back.` :
    `The server returned an error: ${error.message}`);
}

function route(event) {
  current.abort();
  current = new AbortController();
  const view = viewAt(location.hash);
  const name = () => {
    document.title = `${view.title} · GossipGraD`;
  };
  name();
  $('view').replaceChildren(view.element);
  for (const link of document.querySelectorAll('header nav a')) {
    set(link, 'aria-current', location.hash.startsWith(link.hash) || (link.hash === '#/jobs' && !location.hash.startsWith('#/')) ? 'page' : null);
  }
  // Who has followed a link begins to read at the top of the new view.
  if (event) view.element.querySelector('h1').focus();
  keepFresh(async (signal) => {
    await refreshServer(signal);
    const pause = await view.refresh(signal, server);
    if (!signal.aborted) name();
    return pause;
  }, current.signal, bell, tellState);
}

offerTheme($('theme'));
$('retry').addEventListener('click', refreshNow);
// The address says which view is shown: the link must not change it.
$('skip').addEventListener('click', (event) => {
  event.preventDefault();
  $('view').focus();
});
addEventListener('hashchange', route);
route();
