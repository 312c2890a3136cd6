// SPDX-License-Identifier: Apache-2.0
//
// A job's settings. Those that differ from their defaults are open, and the others are folded.

import {h, keepChildren, setText} from './dom.js';
import {count} from './format.js';
import {Facts} from './job_summary.js';
import {commandText} from './script.js';

/** Writes a value as in a job file. */
function settingText(name, value) {
  if (name === 'command') return commandText(value);
  if (name === 'env') return `${Object.keys(value).join(', ')} (values hidden)`;
  if (Array.isArray(value)) return `[${value.join(', ')}]`;
  return typeof value === 'object' ? JSON.stringify(value) : String(value);
}

const isSet = (value) => value !== null && value !== '' && !(typeof value === 'object' && Object.keys(value).length === 0);

/** Lists the fields that have a value. Only `transform` is a section within a section. */
function settingsOf(section, fields) {
  return Object.entries(fields).filter(([, value]) => isSet(value)).flatMap(([name, value]) => {
    if (name === 'transform') return settingsOf(`${section}.${name}`, value);
    return [{section, name, path: `spec.${section}.${name}`, text: settingText(name, value)}];
  });
}

function drawSettings(element, settings) {
  const sections = [...new Set(settings.map(({section}) => section))];
  keepChildren(element, sections, (section) => section,
    (section) => {
      const facts = new Facts('pairs');
      return Object.assign(h('section', {}, h('h3', {}, section), facts.element), {facts});
    },
    ({facts}, section) => facts.update(settings.filter((each) => each.section === section).map(({name, text}) => [name, text])));
}

export class Settings {
  constructor() {
    this.changed = h('div', {class: 'settings'});
    this.defaults = h('div', {class: 'settings'});
    this.summary = h('summary');
    this.element = h('section', {class: 'card', 'aria-label': 'Settings'}, h('h2', {}, 'Settings'), this.changed,
      h('details', {}, this.summary, this.defaults));
  }

  /** Takes a job's document that was requested with `fields=1`. */
  update({spec, fields: {at_default: atDefault = [], unused = []} = {}}) {
    const sections = Object.entries(spec).filter(([section]) => section !== 'chosen');
    const settings = sections.flatMap(([section, fields]) => settingsOf(section, fields));
    const defaults = settings.filter(({path}) => atDefault.includes(path) && !unused.includes(path));
    drawSettings(this.changed, settings.filter(({path}) => !atDefault.includes(path)));
    drawSettings(this.defaults, defaults);
    setText(this.summary, count(defaults.length, 'default value'));
  }
}
