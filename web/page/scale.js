// SPDX-License-Identifier: Apache-2.0
//
// From numbers to places in a picture: ranges, ticks, and what a chart can be drawn against.

import {bytes, duration, fixed, plain, thousands} from './format.js';

const round = (value) => Math.round(value * 10) / 10;

/** A function from [low, high] to [from, to]. */
export function linear(low, high, from, to) {
  const factor = high > low ? (to - from) / (high - low) : 0;
  return (value) => round(from + (value - low) * factor);
}

const roundStep = (length, wanted) => {
  const rough = length / wanted;
  const power = 10 ** Math.floor(Math.log10(rough));
  return [1, 2, 5, 10].find((base) => base * power >= rough) * power;
};

/** About `wanted` round numbers from `low` to `high`. */
function ticks(low, high, wanted) {
  if (!(high > low)) return [low];
  const step = roundStep(high - low, wanted);
  const found = [];
  for (let i = Math.ceil(low / step - 1e-9); i * step <= high + step * 1e-9; ++i) found.push(i * step);
  return found;
}

/** [lowest, highest] of the known values. */
export function extent(values) {
  return values.reduce(([low, high], value) => [Math.min(low, value ?? low), Math.max(high, value ?? high)], [Infinity, -Infinity]);
}

/** Ticks at 1, 2 and 5 times a power of ten; fewer on a long axis, evenly spaced ones on a short axis. */
function logTicks(low, high) {
  const decades = Math.log10(high / low);
  const found = [];
  for (let power = Math.floor(Math.log10(low)); 10 ** power <= high; power += Math.ceil(decades / 5)) {
    found.push(...(decades > 3 ? [1] : [1, 2, 5]).map((base) => base * 10 ** power).filter((value) => value >= low && value <= high));
  }
  return found.length < 3 && decades < 1 ? ticks(low, high, 8) : found;
}

/** An axis that holds `values`, of which one at least is known: its ticks, and `scale(from, to)`, which maps values to pixels. */
export function yAxis(values, {log, zero}) {
  let [low, high] = extent(zero && !log ? [...values, 0] : values);
  if (log) {
    if (high < low * 1.5) [low, high] = [low / 1.25, high * 1.25];  // room for ticks
    return {ticks: logTicks(low, high), scale: (from, to) => (value) => linear(Math.log(low), Math.log(high), from, to)(Math.log(value))};
  }
  if (low === high) [low, high] = low === 0 ? [0, 1] : [Math.min(low, 0), Math.max(high, 0)];
  const step = roundStep(high - low, 4);
  const first = Math.floor(low / step + 1e-9);
  const last = Math.ceil(high / step - 1e-9);
  return {ticks: Array.from({length: last - first + 1}, (_, i) => (first + i) * step), scale: (from, to) => linear(first * step, last * step, from, to)};
}

// Times are read in minutes and hours.
function timeTicks(low, high, wanted) {
  const steps = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 14400, 21600, 43200, 86400];
  const rough = (high - low) / wanted;
  if (rough < 1) return ticks(low, high, wanted);
  const step = steps.find((each) => each >= rough) ?? Math.ceil(rough / 86400) * 86400;
  const found = [];
  for (let at = Math.ceil(low / step) * step; at <= high; at += step) found.push(at);
  return found;
}

const timeText = (seconds) => (seconds < 60 ? `${plain(seconds, 3)}s` : duration(seconds));

/** What a chart can be drawn against. `tick` and `at` write a position on the axis and in a sentence; the axis includes `from`. */
export const AXES = {
  step: {label: 'step', ticks, tick: plain, at: (value) => `step ${thousands(value)}`},
  epoch: {label: 'epoch', ticks, tick: plain, at: (value) => `epoch ${fixed(value, 1)}`},
  round: {label: 'round', ticks, tick: plain, at: (value) => `round ${fixed(value, 1)}`},
  time: {label: 'time since the start', from: 0, ticks: timeTicks, tick: timeText, at: timeText},
  training: {label: 'training time', ticks: timeTicks, tick: timeText, at: timeText},
  bytes: {label: 'bytes sent by each worker', ticks, tick: (value) => bytes(value).replace(/\.0+ /, ' '), at: bytes},
};

/** The index of the point whose place is the nearest to x. */
export function nearest(places, x) {
  let best = 0;
  for (let i = 1; i < places.length; ++i) {
    if (Math.abs(places[i] - x) < Math.abs(places[best] - x)) best = i;
  }
  return best;
}
