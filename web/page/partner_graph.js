// SPDX-License-Identifier: Apache-2.0
//
// Who exchanges with whom: the workers on a circle, models that travel between partners, samples that travel on the ring. The steps of one
// round are shown one after the other, then those of the round that the job has reached by then.

import {h, set, setText, show, svg} from './dom.js';
import {thousands} from './format.js';
import {Pager} from './pager.js';
import {Table} from './table.js';

const MOST_DRAWN = 64;  // workers: more are a table
const MAX_LIVE = 256;   // workers: the partners of more are fetched on request
const PAGE_ROWS = 12;
const STEP_MS = 1800;
const FRAME_MS = 33;     // the processor may be the one that trains
const TRAVEL = 0.7;     // share of a step's time in which things travel
const CENTRE = 160;
const RADIUS = 126;

const calm = matchMedia('(prefers-reduced-motion: reduce)');

const placeOf = (rank, size) => {
  const angle = (2 * Math.PI * rank) / size - Math.PI / 2;
  return [CENTRE + RADIUS * Math.cos(angle), CENTRE + RADIUS * Math.sin(angle)];
};

const text = (place) => place.map((value) => value.toFixed(1)).join(' ');

/** A bow from one place to another that leans towards the centre; the two ways of a swap lie beside each other. */
function bow([x0, y0], [x1, y1]) {
  const bend = 0.12;
  const control = [(x0 + x1) / 2 * 0.65 + CENTRE * 0.35 + (y1 - y0) * bend, (y0 + y1) / 2 * 0.65 + CENTRE * 0.35 - (x1 - x0) * bend];
  const at = (t) => [0, 1].map((i) => (1 - t) ** 2 * [x0, y0][i] + 2 * t * (1 - t) * control[i] + t ** 2 * [x1, y1][i]);
  return {at, path: `M${text([x0, y0])}Q${text(control)} ${text([x1, y1])}`};
}

/** The head of an arrow on a bow, past its middle, where no worker covers it. */
function arrowHead(way) {
  const [[x0, y0], [x1, y1]] = [way.at(0.6), way.at(0.65)];
  const length = Math.hypot(x1 - x0, y1 - y0) || 1;
  const [dx, dy] = [(x1 - x0) / length, (y1 - y0) / length];
  return `M${text([x0 + 7 * dx, y0 + 7 * dy])}L${text([x0 - 4 * dy, y0 + 4 * dx])}L${text([x0 + 4 * dy, y0 - 4 * dx])}Z`;
}

/** One round for the picture, one step for the table. */
export const stepsToShow = (workers) => (workers > MOST_DRAWN ? 1 : Math.max(1, Math.ceil(Math.log2(workers))));

export class PartnerGraph {
  constructor(refreshNow) {
    this.pager = new Pager({label: 'Pages of partners', size: PAGE_ROWS, ranks: false, onChange: () => this.drawTable()});
    this.reload = h('button', {type: 'button', class: 'small', hidden: true, onclick: () => {
      this.held = false;
      refreshNow();
    }}, 'Update');
    this.playing = !calm.matches;
    this.said = h('span', {class: 'readout'});
    this.button = h('button', {type: 'button', class: 'small', onclick: () => this.play(!this.playing)});
    this.ring = svg('g', {class: 'ring'});
    this.bows = svg('g', {class: 'bows'});
    this.travellers = svg('g', {class: 'travellers'});
    this.nodes = svg('g', {class: 'nodes'});
    this.picture = svg('svg', {viewBox: '0 0 320 320', 'aria-hidden': 'true'}, this.ring, this.bows, this.travellers, this.nodes);
    this.table = new Table({
      caption: 'Partners in this step', key: (row) => row.rank,
      columns: [
        {title: 'Rank', value: (row) => row.rank, number: true},
        {title: 'Worker', value: (row) => row.name, head: true},
        {title: 'Sends to', value: (row) => row.to ?? 'nobody'},
        {title: 'Receives from', value: (row) => row.from ?? 'nobody'}]});
    this.details = h('details', {ontoggle: () => this.drawTable()}, h('summary', {}, 'As a table'), this.pager.element, this.table.element);
    this.legend = h('p', {class: 'legend'}, h('span', {class: 'key models'}, 'models'), h('span', {class: 'key samples'}, 'samples on the ring'));
    this.note = h('p', {class: 'note'});
    this.element = h('section', {class: 'card graph', 'aria-label': 'Partners'},
      h('div', {class: 'caption'}, h('h3', {}, 'Partners'), this.said, this.button, this.reload), this.picture, this.legend, this.note, this.details);
    this.label();
    calm.addEventListener('change', () => this.play(!calm.matches));
    new IntersectionObserver(([entry]) => {
      this.seen = entry.isIntersecting;
      this.animate();
    }).observe(this.picture);
  }

  /** Whether it has shown all that it knows, so that the job's present round should be asked for. */
  get wantsMore() {
    return !this.held && !this.coming && (!this.drawn || this.index >= this.steps.length - 1);
  }

  /** An answer of jobs/NAME/partners; what travels arrives before it is shown. */
  update(answer) {
    if (this.moving) this.coming = answer;
    else this.take(answer);
  }

  take(answer) {
    this.coming = null;
    const size = answer.workers.length;
    const drawn = size > 1 && size <= MOST_DRAWN && answer.steps.length > 0;
    const same = this.workers?.join() === answer.workers.join();
    Object.assign(this, {workers: answer.workers, steps: answer.steps, ringRanks: answer.ring ?? [], drawn});
    show(this.picture, drawn);
    show(this.legend, drawn);
    show(this.button, drawn);
    show(this.details, answer.steps.length > 0);
    this.element.classList.toggle('wide', size > MOST_DRAWN && answer.steps.length > 0);
    this.held = size > MAX_LIVE;
    show(this.reload, this.held);
    if (size > MOST_DRAWN) this.details.open = true;
    setText(this.note, answer.note ?? (answer.steps.length > 0 ? '' : size < 2 ? 'A single worker has no partners.' : 'With this method workers have no partners.'));
    if (drawn && !same) this.drawWorkers();
    this.showStep(drawn ? 0 : answer.steps.length - 1);
    this.animate();
  }

  play(playing) {
    this.playing = playing;
    this.label();
    this.animate();
  }

  label() {
    setText(this.button, this.playing ? 'Pause' : 'Play');
    set(this.button, 'aria-label', this.playing ? 'Pause the animation of partners' : 'Play the animation of partners');
  }

  drawWorkers() {
    const size = this.workers.length;
    const dot = Math.max(4, Math.min(15, 300 / size));
    this.nodes.replaceChildren(...this.workers.map((name, rank) => {
      const [cx, cy] = placeOf(rank, size);
      return svg('g', {}, svg('title', {}, `${name}, rank ${rank}`), svg('circle', {cx, cy, r: dot}),
        dot >= 8 ? svg('text', {x: cx, y: cy + 4, 'text-anchor': 'middle'}, String(rank)) : null);
    }));
    this.ring.replaceChildren(...(this.ringRanks.length > 0 ? [svg('circle', {cx: CENTRE, cy: CENTRE, r: RADIUS})] : []));
  }

  showStep(index) {
    this.index = index;
    const step = this.steps[index];
    if (!step) return setText(this.said, '');
    setText(this.said, `replay of step ${thousands(step.step)}`);
    if (this.drawn) {
      const size = this.workers.length;
      this.ways = step.pairs.map(([from, to]) => bow(placeOf(from, size), placeOf(to, size)));
      this.bows.replaceChildren(...this.ways.flatMap((way) => [svg('path', {d: way.path}), svg('path', {d: arrowHead(way), class: 'head'})]));
      const dots = (ways, kind) => ways.map(() => svg('circle', {r: kind === 'models' ? 4.5 : 2.5, class: kind, visibility: 'hidden'}));
      this.travellers.replaceChildren(...dots(this.ringRanks, 'samples'), ...dots(this.ways, 'models'));
    }
    this.drawTable();
  }

  drawTable() {
    const step = this.steps?.[this.index];
    if (!step || !this.details.open) return;
    const to = new Map(step.pairs);
    const from = new Map(step.pairs.map(([sender, receiver]) => [receiver, sender]));
    let rows = this.workers.map((name, rank) => ({rank, name, to: this.workers[to.get(rank)], from: this.workers[from.get(rank)]}));
    if (rows.length > MOST_DRAWN) {
      rows = rows.filter(({name}) => name.toLowerCase().includes(this.pager.match.toLowerCase()));
      this.pager.update(rows.length, this.workers.length);
      rows = rows.slice(this.pager.offset, this.pager.offset + PAGE_ROWS);
    } else {
      show(this.pager.element, false);
    }
    this.table.update(rows);
  }

  animate() {
    if (this.moving) return;
    let began = null;
    let last = 0;
    const draw = (now) => {
      this.moving = this.playing && this.drawn && this.seen;
      if (!this.moving) return;
      requestAnimationFrame(draw);
      if (now - last < FRAME_MS) return;
      last = now;
      began ??= now;
      if (now - began >= STEP_MS) {
        began = now;
        if (this.index < this.steps.length - 1) this.showStep(this.index + 1);
        else if (this.coming) this.take(this.coming);
      }
      this.move(Math.min(1, (now - began) / STEP_MS / TRAVEL));
    };
    draw(performance.now());
  }

  /** Everything that travels has come so far, 0..1. */
  move(share) {
    const eased = share * share * (3 - 2 * share);
    const size = this.workers.length;
    [...this.travellers.children].forEach((dot, i) => {
      // Samples go to the previous rank.
      const ring = i < this.ringRanks.length;
      const [cx, cy] = ring ? placeOf(this.ringRanks[i] - eased, size) : this.ways[i - this.ringRanks.length].at(eased);
      set(dot, 'visibility', share >= 1 ? 'hidden' : null);
      set(dot, 'cx', cx.toFixed(1));
      set(dot, 'cy', cy.toFixed(1));
    });
  }
}
