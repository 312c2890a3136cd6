// SPDX-License-Identifier: Apache-2.0
//
// Values as people read them, in the forms that ggctl has (ggctl/output/format.cc). Null is what nobody has reported.

export const NONE = '–';

const known = (value) => typeof value === 'number' && Number.isFinite(value);

/** "12,345" */
export function thousands(value) {
  return known(value) ? value.toFixed(0).replace(/\B(?=(\d{3})+$)/g, ',') : NONE;
}

/** "42s", "3m12s", "5h04m", "3d2h" */
export function duration(seconds) {
  if (!known(seconds) || seconds < 0) return NONE;
  const s = Math.floor(seconds);
  const two = (n) => String(n).padStart(2, '0');
  if (s < 60) return `${s}s`;
  if (s < 3600) return `${Math.floor(s / 60)}m${two(s % 60)}s`;
  if (s < 86400) return `${Math.floor(s / 3600)}h${two(Math.floor((s % 3600) / 60))}m`;
  return `${Math.floor(s / 86400)}d${Math.floor((s % 86400) / 3600)}h`;
}

/** "90.3%", of a share */
export function percent(share, digits = 1) {
  return known(share) ? `${(share * 100).toFixed(digits)}%` : NONE;
}

/** "0.4127" */
export function fixed(value, digits = 4) {
  return known(value) ? value.toFixed(digits) : NONE;
}

/** A number of any size: "0.4127", "12,345", "1.5e-7" */
export function plain(value, digits = 4) {
  if (!known(value)) return NONE;
  const size = Math.abs(value);
  if (size >= 1000 && size < 1e9) return value.toLocaleString('en', {maximumFractionDigits: Math.max(0, digits - 4)});
  const rounded = Number(value.toPrecision(digits));
  return size >= 1e9 || (size > 0 && size < 1e-4) ? rounded.toExponential() : String(rounded);
}

/** "1.23 MB", "456 B" */
export function bytes(value) {
  if (!known(value)) return NONE;
  const units = ['B', 'kB', 'MB', 'GB', 'TB', 'PB'];
  let unit = 0;
  while (value >= 1000 && unit + 1 < units.length) {
    value /= 1000;
    ++unit;
  }
  return `${value.toFixed(unit === 0 ? 0 : value < 10 ? 2 : 1)} ${units[unit]}`;
}

/** Three digits with the unit that suits them: "41.3 ms" */
export function shortTime(seconds) {
  if (!known(seconds)) return NONE;
  const [value, unit] = seconds >= 1 ? [seconds, 's'] : seconds >= 1e-3 ? [seconds * 1e3, 'ms'] : [seconds * 1e6, 'µs'];
  return `${value >= 100 ? value.toFixed(0) : value.toPrecision(3)} ${unit}`;
}

/** Share of step time that stood still for partners: all waiting without that for the sample ring. */
export function exposed(progress) {
  if (!known(progress.comm_wait_ratio)) return null;
  return Math.max(0, progress.comm_wait_ratio - (progress.ring_wait_ratio ?? 0));
}

// The server's clock counts: that of who looks may go wrong by hours.
let clockAheadMs = 0;
export function setServerTime(time) {
  if (time) clockAheadMs = Date.parse(time) - Date.now();
}

/** Seconds since an RFC 3339 time of the server; null when there is none. */
export function secondsSince(time) {
  return time ? Math.max(0, (Date.now() + clockAheadMs - Date.parse(time)) / 1000) : null;
}

/** "3.1/10"; empty for a program that keeps its epochs to itself. */
export function epochs(progress) {
  return progress.total_epochs ? `${fixed(progress.epoch, 1)}/${progress.total_epochs}` : '';
}

/** "820/1,170" */
export function steps(progress) {
  return progress.total_steps ? `${thousands(progress.step)}/${thousands(progress.total_steps)}` : thousands(progress.step);
}

/** Numbers inside names count as numbers: "worker-2" before "worker-10". */
export const byName = new Intl.Collator('en', {numeric: true}).compare;

/** "1 worker", "4 workers" */
export function count(number, noun) {
  return `${thousands(number)} ${noun}${number === 1 ? '' : 's'}`;
}
