// Elements, numbers and charts. All text from the cluster becomes a text node, never markup.

const svgTags = new Set(['svg', 'path']);

// Describes an element: h('td.number', { title: '…' }, children…).
export function h(selector, ...rest) {
  const [tag, ...classes] = selector.split('.');
  const hasProperties = rest[0]?.constructor === Object && !rest[0].tag;
  const properties = { ...(hasProperties ? rest.shift() : {}) };
  const names = [...classes, properties.class].filter(Boolean);
  if (names.length) properties.class = names.join(' ');
  return { tag: tag || 'div', properties, children: rest };
}

// Makes the children of `parent` match the descriptions. Existing elements stay, so that an update
// takes away neither the focus nor a selection of text.
export function patch(parent, descriptions) {
  const wanted = [descriptions].flat(Infinity).filter(child => child || child === 0);
  wanted.forEach((child, place) => {
    let node = parent.childNodes[place];
    if (node?.localName !== child.tag || !node) {
      const created = !child.tag ? document.createTextNode('')
        : svgTags.has(child.tag) ? document.createElementNS('http://www.w3.org/2000/svg', child.tag)
          : document.createElement(child.tag);
      if (node) node.replaceWith(created); else parent.append(created);
      node = created;
    }
    if (child.tag) update(node, child); else if (node.data !== `${child}`) node.data = child;
  });
  while (parent.childNodes.length > wanted.length) parent.lastChild.remove();
}

function update(node, { properties, children }) {
  const before = node.described ?? {};
  node.described = properties;
  for (const name of Object.keys({ ...before, ...properties })) {
    const value = properties[name] ?? null;
    if (value === before[name]) continue;
    // The security policy forbids the attribute `style`, but not the property.
    if (name === 'style') node.style.cssText = value ?? '';
    else if (name.startsWith('on')) node[name] = value;
    else if (value === null) node.removeAttribute(name);
    else node.setAttribute(name, value);
  }
  patch(node, children);
}

// Numbers

export const count = value => value.toLocaleString('en-US');
export const plural = (value, one, many = `${one}s`) => `${count(value)} ${value === 1 ? one : many}`;
export const list = names => new Intl.ListFormat('en').format(names);
export const clock = milliseconds => new Date(milliseconds).toLocaleTimeString('en-GB');
export const sum = values => values.reduce((total, value) => total + value, 0);

export function micros(value) {
  if (value >= 1e6) return `${(value / 1e6).toFixed(1)} s`;
  return `${(value / 1e3).toFixed(value < 1e4 ? 1 : 0)} ms`;
}

export function bytes(value) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, value)) / 10));
  const scaled = value / 1024 ** power;
  return `${scaled.toFixed(power && scaled < 10 ? 1 : 0)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`;
}

export function span(milliseconds) {
  const seconds = Math.max(0, Math.floor(milliseconds / 1000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
  return seconds < 172800 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86400)} days`;
}

// Parts

const signs = {
  good: 'M4.6 8.3l2.3 2.3 4.5-5', warn: 'M8 4.3v4.4M8 11.4v.3', bad: 'M5.4 5.4l5.2 5.2m0-5.2l-5.2 5.2',
  plain: 'M5 8h6',
};

// Each state has a shape of its own, so colour is never the only sign.
export const sign = tone => h('svg.sign', { class: tone, viewBox: '0 0 16 16', 'aria-hidden': true },
  h('path', { d: signs[tone] }));

export const badge = (tone, text) => h('span.badge', { class: tone }, sign(tone), text);

export const title = (text, ...note) => h('.title', h('h1', text), h('p.note', note));

export const runbook = (id, text = 'Runbook') => h('a', { href: `/console/runbooks#${id}` }, text);

export const card = (title, note, ...content) =>
  h('section.card', h('.card-head', h('h2', title), note && h('p.note', note)), content);

export const empty = (title, ...text) => h('.empty', h('p.strong', title), h('p.note', text));

export const meter = (share, tone = '') =>
  h('span.meter', { class: tone }, h('span', { style: `width:${Math.min(100, 100 * share).toFixed(1)}%` }));

// A column is [title, function from a row to its cell, class]. The first column names the row.
export function table(label, columns, rows, heading = title => title) {
  const cell = (row, [, content, kind], place) =>
    h(place ? 'td' : 'th', { class: kind, scope: place ? null : 'row' }, content(row));
  return h('.scroll', { tabindex: 0, role: 'group', 'aria-label': label }, h('table',
    h('thead', h('tr', columns.map(([title, , kind]) => h('th', { class: kind, scope: 'col' }, heading(title))))),
    h('tbody', rows.map(row => h('tr', columns.map((column, place) => cell(row, column, place)))))));
}

// Charts

// Returns a round number at or above `value`, whose half is round, too.
function ceiling(value) {
  const unit = 10 ** Math.floor(Math.log10(Math.max(2, value)));
  return unit * [1, 2, 3, 4, 6, 8, 10].find(step => step * unit >= Math.max(2, value));
}

// A new cluster has little history, so the window grows with it.
const windowMinutes = [1, 2, 4, 10, 12, 24, 60, 120, 360, 720, 1440];

function windowOf(times) {
  const end = times.at(-1) ?? 0;
  const length = 60e3 * (windowMinutes.find(minutes => 60e3 * minutes >= end - times[0]) ?? 10);
  return { start: end - length, length };
}

function plot(times, lines, top) {
  const { start, length } = windowOf(times);
  const x = time => (1000 * (time - start) / length).toFixed(1);
  return h('svg.plot', { viewBox: '0 0 1000 100', preserveAspectRatio: 'none', 'aria-hidden': true },
    times.length > 1 && lines.map(({ values, kind }) => {
      const points = values.map((value, place) => `${x(times[place])} ${(99 - 98 * value / top).toFixed(1)}`);
      return [
        h('path.area', { class: kind, d: `M${x(times[0])} 100L${points.join('L')}V100Z` }),
        h('path.line', { class: kind, d: `M${points.join('L')}` })];
    }));
}

export const sparkline = (times, values, kind) =>
  plot(times, [{ values, kind }], Math.max(1, ...values) * 1.1);

// A line is { name, values, kind }. A table with the same figures follows the picture.
export function chart(title, times, lines, format) {
  const top = ceiling(Math.max(0, ...lines.flatMap(line => line.values)));
  const { start, length } = windowOf(times);
  const recent = times.map((_, place) => place).filter(place => times[place] % (length / 12) === 0).reverse();
  return card(title, lines.map(line => h('span.key', { class: line.kind }, line.name)),
    h('.chart', { role: 'img', 'aria-label': `${title} in the last ${span(length)}` },
      h('.axis-y', [top, top / 2, 0].map(value => h('span', value ? format(value) : '0'))),
      plot(times, lines, top),
      h('.axis-x', times.length > 0 && [0, 0.5, 1].map(share => h('span', clock(start + share * length))))),
    h('details', h('summary', 'Show as a table'), table(title, [
      ['Time', place => clock(times[place])],
      ...lines.map(line => [line.name, place => format(line.values[place]), 'number'])], recent)));
}
