// The frame of the console: it reads /v1/overview each second, and shows the screen in the address.
import { h, patch, badge, sign, clock, span, list } from './drawing.js';
import { screens, modeOf } from './screens.js';

const pause = 1000;
const patience = 2500;

// Everything that the page shows. A screen changes the page only through `state.change`.
const state = {
  data: null, receivedAt: 0,
  // 'ok', 'silent' if the node does not answer, or 'denied'.
  contact: 'ok', problem: '',
  lost: [], whatIf: null, sortedBy: 'Requests/s', onlyProblems: false,
  // The length of the charts; 0 for ten minutes. The last answer of each path besides the overview.
  minutes: 0, extras: {},
  // Whether `tenon console` serves the page, and not a node.
  isLocal: false,
  change(values) {
    Object.assign(state, values);
    draw();
    if (values.lost) askWhatIf();
    if (values.minutes) askExtra();
  },
};

// A link brings its token in the fragment, which no server and no proxy sees. The token then leaves
// the address, and stays only in this tab.
function takeToken() {
  const token = location.hash.match(/^#token=([\w-]+)$/)?.[1];
  if (!token) return;
  sessionStorage.setItem('token', token);
  history.replaceState(null, '', location.pathname);
}

async function get(path, wait = state.isLocal ? 3 * patience : patience) {
  const token = sessionStorage.getItem('token');
  const response = await fetch(path, {
    headers: token ? { Authorization: `Bearer ${token}` } : {}, signal: AbortSignal.timeout(wait),
  });
  state.isLocal ||= response.headers.has('Tenon-Console');
  const body = await response.json();
  if (!response.ok) throw Object.assign(new Error(body.message), { status: response.status });
  return body;
}

async function askWhatIf() {
  const lost = state.lost;
  // Without an answer, the screen says that it waits, and the next refresh asks again.
  const answer = lost.length ? await get(`/v1/what-if?lose=${lost.map(encodeURIComponent)}`).catch(() => null) : null;
  if (lost === state.lost) state.change({ whatIf: answer && { ...answer, asked: lost } });
}

// Asks for the further data that the present screen needs. The minutes of a day change slowly.
async function askExtra() {
  const screen = currentScreen().id;
  const path = screen === 'load' ? '/v1/load' : screen === 'overview' && state.minutes ? '/v1/day' : null;
  if (!path || Date.now() < state.extras[path]?.validUntil) return;
  const answer = await get(path, 3 * patience).catch(error => ({ problem: error.message }));
  const validUntil = Date.now() + (answer.timeMs?.length ? 20e3 : 0);
  state.change({ extras: { ...state.extras, [path]: { ...answer, validUntil } } });
}

const currentScreen = () => screens.find(screen => `#${screen.id}` === location.hash) ?? screens[0];

async function refresh() {
  try {
    const data = await get('/v1/overview', state.data ? undefined : 3 * patience);
    const known = state.lost.filter(name => data.nodes.some(node => node.name === name));
    if (known.length < state.lost.length) state.lost = known;
    state.change({ data, receivedAt: Date.now(), contact: 'ok' });
    if (known.length) askWhatIf();
    await askExtra();
  } catch (error) {
    const isDenied = error.status === 401 || error.status === 403;
    state.change({ contact: isDenied ? 'denied' : 'silent', problem: error.status ? error.message : '' });
  }
}

// Each refusal is an event in the audit log, so a denied page waits for a new token. A hidden tab
// asks nothing.
async function poll() {
  const begin = Date.now();
  if (state.contact !== 'denied' && !(document.hidden && state.data)) await refresh();
  setTimeout(poll, Math.max(100, pause + 20 - (Date.now() - begin)));
}

function signIn(event) {
  event.preventDefault();
  sessionStorage.setItem('token', event.target.token.value.trim().replace(/.*#token=/, ''));
  refresh();
}

function signInForm() {
  return h('form.card.sign-in', { onsubmit: signIn },
    h('h1', 'Open the console'),
    h('p.note', 'Run ', h('code', 'tenon console'), ' and follow its link, or paste a token with the role monitor.'),
    h('label', { for: 'token' }, 'Token'),
    h('input', { id: 'token', name: 'token', type: 'password', required: '', autocomplete: 'off' }),
    sessionStorage.getItem('token') && h('p.bad', { role: 'alert' }, state.problem),
    h('button.primary', 'Open'));
}

// The security policy forbids requests to other nodes, so the page can only link to them.
function otherConsoles({ nodes, servedBy }) {
  const token = sessionStorage.getItem('token');
  const others = nodes.filter(node => node.name !== servedBy && /^https?:\/\//.test(node.http ?? ''));
  const link = node => h('a.button', { href: `${node.http}/console${token ? `#token=${token}` : ''}` }, node.name);
  return !state.isLocal && others.length > 0 && h('.links', 'Open the console of', others.map(link));
}

function banner() {
  const { data, contact, receivedAt } = state;
  if (contact === 'silent') {
    const silence = state.isLocal ? 'No node answers, or tenon console has ended.' : `${data?.servedBy ?? 'This node'} does not answer.`;
    return h('.banner.bad', sign('bad'), h('p', h('strong', { role: 'alert' }, `${silence} `),
      data ? `The figures are ${span(Date.now() - receivedAt)} old.` : state.problem), data && otherConsoles(data));
  }
  return data?.unreadyReasons.length > 0 && h('.banner.warn', sign('warn'),
    h('p', h('strong', { role: 'alert' }, `${data.servedBy} is not ready: `), `${list(data.unreadyReasons)}. Its view may be incomplete.`),
    otherConsoles(data));
}

function draw() {
  const current = currentScreen();
  const data = state.contact === 'denied' ? null : state.data;
  const mode = data && (state.contact === 'ok' ? modeOf(data) : { tone: 'plain', name: 'Unknown' });
  document.title = data ? `${mode.name} · ${current.title} · Tenon` : 'Tenon';
  const tab = screen => h('a', { href: `#${screen.id}`, 'aria-current': screen === current ? 'page' : null }, screen.title);
  patch(document.getElementById('page'), [
    h('header', h('.bar',
      h('a.brand', { href: '#overview' }, h('img', { src: '/console/icon.svg', alt: '', width: 28, height: 28 }), 'Tenon'),
      data && [
        h('nav', { 'aria-label': 'Screens' }, screens.map(tab)),
        h('.pulse', h('span.note', `${clock(data.timeMs)} from ${data.servedBy}`),
          h('span', { role: 'status' }, badge(mode.tone, mode.name)))])),
    h('main', state.contact === 'denied' ? signInForm() : [
      h('.banners', banner()),
      h('.screen', { class: state.contact === 'silent' ? 'old' : '' },
        data ? current.draw(data, state) : h('h1', 'Waiting for the node…'))]),
  ]);
}

addEventListener('hashchange', () => {
  takeToken();
  if (state.contact === 'denied') return refresh();
  draw();
  askExtra();
});
takeToken();
poll();
