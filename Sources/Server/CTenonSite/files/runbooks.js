// Shows Docs/Guides/Runbooks.md. It knows only the Markdown that this document uses.
import { h, patch } from './drawing.js';

// Other documents are not in the program, so their links become the path of the file.
function inline(text) {
  return text.split(/(`[^`]+`|\*\*[^*]+\*\*|\[[^\]]+\]\([^)]+\))/).map(part => {
    const link = part.match(/^\[(.+)\]\((.+)\)$/);
    if (link?.[2].startsWith('#')) return h('a', { href: link[2] }, link[1]);
    if (link) return [link[1], ' (', h('code', `Docs/Guides/${link[2].split('#')[0]}`), ')'];
    if (part.startsWith('`')) return h('code', part.slice(1, -1));
    return part.startsWith('**') ? h('strong', part.slice(2, -2)) : part;
  });
}

function block(text) {
  const lines = text.split('\n');
  const heading = text.match(/^(#+) (.*)/);
  if (heading) {
    const id = heading[2].toLowerCase().replace(/[^a-z0-9 -]/g, '').replaceAll(' ', '-');
    return h(`h${heading[1].length}`, { id }, heading[2]);
  }
  if (text.startsWith('```')) return h('pre', { tabindex: 0 }, lines.slice(1, -1).join('\n'));
  if (text.startsWith('|')) {
    const row = (line, tag) => h('tr', line.slice(2, -2).split(' | ').map(cell => h(tag, inline(cell))));
    return h('table', h('thead', row(lines[0], 'th')), h('tbody', lines.slice(2).map(line => row(line, 'td'))));
  }
  const item = /^(?:\d+\.|-) /m;
  if (text.search(item) !== 0) return h('p', inline(text));
  return h(text.startsWith('-') ? 'ul' : 'ol', text.split(item).slice(1).map(entry => h('li', inline(entry))));
}

const source = await (await fetch('/console/runbooks.md')).text();
const blocks = source.replace(/<!--.*-->\n/g, '').match(/```[^]*?\n```|(?:.+\n?)+/g);
patch(document.getElementById('page'), blocks.map(text => block(text.trim())));
document.getElementById(location.hash.slice(1))?.scrollIntoView();
