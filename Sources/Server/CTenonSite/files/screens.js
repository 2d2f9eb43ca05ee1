// The screens. Each is a function from the answer of /v1/overview to elements.
import {
  h, badge, sign, card, empty, meter, table, chart, sparkline, count, plural, list, clock, sum, micros, bytes, span, title, runbook,
} from './drawing.js';
import { load } from './load.js';

const modes = {
  'normal': ['good', 'Normal'], 'node-lost': ['warn', 'Node lost'], 'dc-lost': ['warn', 'Datacenter lost'],
  'city-lost': ['warn', 'City lost'], 'majority-lost': ['bad', 'Majority lost'],
};
const levels = { node: ['node', 'nodes'], dc: ['datacenter', 'datacenters'], city: ['city', 'cities'] };
const hostOf = node => node.host && [node.city, node.dc, node.host].filter(Boolean).join('/');

export function modeOf(data) {
  const [tone, name] = modes[data.mode];
  return { tone, name };
}

const names = nodes => nodes.map(node => node.name);

// Returns [{ name, nodes }] for each value of `key`, in the order of the nodes.
function groups(nodes, key) {
  const found = new Map();
  for (const node of nodes) found.set(key(node), [...found.get(key(node)) ?? [], node]);
  return [...found].map(([name, members]) => ({ name, nodes: members }));
}

const citiesOf = data => groups(data.nodes, node => node.city);
const linkOf = (from, to) => from.reachable ? from.peers.find(peer => peer.node === to.name) : undefined;

function stateOf(node, data) {
  if (!node.reachable) return ['bad', node.seenAtMs ? `silent for ${span(data.timeMs - node.seenAtMs)}` : 'silent'];
  if (node.state !== 'serving') return ['warn', node.state];
  if (node.unreadyReasons.length) return ['warn', 'not ready'];
  return ['good', node.witness ? 'witness' : `leads ${count(node.leads)}`];
}

// Returns the largest further loss that a keyspace survives, such as "2 nodes or 1 city".
function spareText(spare, data) {
  const nouns = data.nodes.some(hostOf) ? { ...levels, node: ['host', 'hosts'] } : levels;
  const parts = Object.keys(nouns).filter(level => spare[level] > 0).map(level => plural(spare[level], ...nouns[level]));
  return new Intl.ListFormat('en', { type: 'disjunction' }).format(parts);
}

// Returns findings with their next steps. Findings with the same steps share them, and no step
// appears twice. The cluster marks commands with backticks.
function findingList(all) {
  const marked = words => words.split('`').map((part, place) => place % 2 ? h('code', part) : part);
  const shown = new Set();
  const alike = groups(all, ({ severity, runbook: id, next }) => JSON.stringify([severity, id, next]));
  return alike.map(({ nodes: members }) => {
    const { severity, runbook: id, next } = members[0];
    const steps = next.map(step => step.text).filter(text => !shown.has(text) && shown.add(text));
    return h('li', sign(severity === 'stopped' ? 'bad' : 'warn'), h('div',
      members.map(({ text }, place) => h('p', marked(text), place === members.length - 1 && [' · ', runbook(id)])),
      steps.map(text => h('p.note', 'Next: ', marked(text)))));
  });
}

function healthOf(keyspace, data) {
  if (data.stopped.includes(keyspace.name)) return ['bad', 'Stopped'];
  return data.atRisk.includes(keyspace.name) ? ['warn', 'At risk'] : ['good', `Survives a ${levels[keyspace.goal][0]}`];
}

// Overview

// Returns the age of each backup. A late backup has a sign and a link to its runbook.
function backups(data) {
  if (!data.backups.length) return [' · ', badge('warn', runbook('no-backup-exists', 'no backup'))];
  return data.backups.map(({ name, completeThroughMs: end, late }) => {
    const text = `backup ${name}: ${end ? `${span(Math.max(0, data.timeMs - end))} old` : 'no full copy yet'}`;
    return [' · ', late ? badge('warn', runbook('a-backup-is-old', text)) : text];
  });
}

// Returns the result of the scheduled comparison of replicas, or of a later `tenon verify`.
// The bounds are those of the alerts.
function comparison({ comparison: record, verification, timeMs }) {
  const { last, running, dueAtMs } = record ?? {};
  const alarm = (tone, text) => badge(tone, runbook('replicas-differ-or-are-not-compared', text));
  const differing = Math.max(last?.differing ?? 0, running?.differing ?? 0);
  if (differing) return alarm('bad', `replicas differed in ${plural(differing, 'tablet')}`);
  const verified = verification?.timeMs > (last?.timeMs ?? 0) ? verification : null;
  if (verified?.failed) return alarm('warn', `${plural(verified.failed, 'tablet')} not verified`);
  if (last?.incomplete && !verified) return alarm('warn', `${plural(last.incomplete, 'tablet')} not compared`);
  if (dueAtMs && timeMs - dueAtMs > 86400e3) return alarm('warn', 'comparison of replicas overdue');
  const newest = verified ?? last;
  const result = newest ? `replicas equal ${span(Math.max(0, timeMs - newest.timeMs))} ago` : 'replicas not compared yet';
  return result + (running ? ', a comparison runs' : record && !dueAtMs ? ', comparison turned off' : '');
}

function verdict(data) {
  const silent = data.nodes.filter(node => !node.reachable);
  const lostCities = citiesOf(data).filter(city => city.name && city.nodes.every(node => !node.reachable));
  const { stopped, atRisk } = data;
  const some = all => list(all.length > 4 ? [...all.slice(0, 3), `${count(all.length - 3)} more`] : all);
  const lost = [...names(lostCities), ...names(silent.filter(node => !names(lostCities).includes(node.city)))];
  const loss = lost.length ? `${list(lost)} ${lost.length > 1 ? 'do' : 'does'} not answer. ` : '';
  const service = stopped.length ? `${some(stopped)} ${stopped.length > 1 ? 'take' : 'takes'} no writes.`
    : data.pair?.role === 'standby' ? `This cluster is the standby${standbyState(data).headline}.` : 'All data is served.';
  const tone = stopped.length ? 'bad' : lost.length || atRisk.length || data.findings.some(isOfStandby) ? 'warn' : 'good';
  const facts = [
    `${data.nodes.length - silent.length} of ${plural(data.nodes.length, 'node')} up`, plural(data.tabletCount, 'tablet'),
    atRisk.length ? `at risk: ${some(atRisk)}` : 'no keyspace at risk', `security: ${data.security}`,
    `at rest: ${data.atRest}`];
  return h('.verdict', sign(tone), h('.title', h('h1', loss + service),
    h('p.note', facts.join(' · '), backups(data), ' · ', comparison(data))));
}

function findings(data) {
  const shown = data.findings.filter(({ severity }) => severity !== 'warning');
  const hidden = data.findingCount - data.findings.length;
  return shown.length > 0 && card('Findings', hidden > 0 ? `tenon status --json lists ${count(hidden)} more.` : '',
    h('ul.remarks.findings', findingList(shown)));
}

const isOfStandby = ({ kind }) => kind === 'standbyBehind' || kind === 'standbyDiffers';
const hasFinding = (data, wanted) => data.findings.some(({ kind }) => kind === wanted);

function standbyState(data) {
  if (hasFinding(data, 'standbyDiffers')) return { tone: 'bad', text: 'differs', headline: ', and differs from the primary' };
  if (hasFinding(data, 'standbyBehind')) return { tone: 'warn', text: 'behind', headline: ', and is behind' };
  if (data.pair.lagMs === null) return { tone: 'plain', text: 'first copy', headline: ', and has no whole copy yet' };
  return data.pair.follower.copying ? { tone: 'plain', text: 'copying', headline: '' } : { tone: 'good', text: 'follows', headline: '' };
}

// Returns the stations of a write as the standby sees them: the primary, its backup and this cluster.
function stationsOfStandby(data) {
  const { role, term, partnerEndpoints, lagMs, follower } = data.pair;
  const { location, newestMs, delayMs, comparison: last } = follower ?? {};
  const { tone, text } = role === 'promoting' ? { tone: 'bad', text: role } : standbyState(data);
  const compared = !last ? 'not compared yet'
    : `${last.differences ? `${plural(last.differences, 'key')} differed` : 'equal to the primary'} ${span(data.timeMs - last.timeMs)} ago`;
  return [
    { name: 'Primary', figure: `Term ${term}`, facts: [h('code', partnerEndpoints.replaceAll(',', ' '))] },
    { name: 'Backup', figure: newestMs ? `${span(data.timeMs - newestMs)} old` : 'Not read yet', facts: [location && h('code', location), newestMs && 'as the follower last saw it'] },
    {
      name: 'Standby', isOwn: true, state: [tone, text], isCut: role === 'promoting' || hasFinding(data, 'standbyBehind'),
      figure: lagMs === null ? 'No copy yet' : `${span(lagMs)} behind`, facts: [delayMs > 0 && `delay of ${span(delayMs)}`, compared],
    }];
}

// Returns the same stations as the primary sees them. It hears nothing from its standby.
function stationsOfPrimary(data) {
  const { role, term, partnerEndpoints } = data.pair;
  const end = Math.max(0, ...data.backups.map(backup => backup.completeThroughMs ?? 0));
  const isLate = data.backups.every(backup => backup.late);
  const partner = hasFinding(data, 'windowOpen') ? { name: 'Old primary', figure: 'May take writes', state: ['warn', 'not fenced'], isCut: true }
    : role === 'deposed' ? { name: 'New primary', figure: `Term ${term}`, isCut: true }
      : { name: 'Standby', facts: ['Its own console shows its lag.'] };
  return [
    {
      name: role === 'deposed' ? 'Old primary' : 'Primary', isOwn: true, figure: role === 'deposed' ? 'Fenced' : `Term ${term}`,
      state: role !== 'primary' ? ['bad', role] : data.stopped.length ? ['bad', 'stopped'] : ['good', 'takes writes'], facts: [],
    },
    {
      name: 'Backup', figure: end ? `${span(data.timeMs - end)} old` : 'No full copy', state: isLate && ['warn', 'late'], isCut: isLate,
      facts: [list(names(data.backups))],
    },
    { ...partner, facts: [h('code', partnerEndpoints.replaceAll(',', ' ')), ...partner.facts ?? []] }];
}

// Draws the way of a write from the primary through its backup to the standby.
function pair(data) {
  if (!data.pair) return null;
  const stations = ['standby', 'promoting'].includes(data.pair.role) ? stationsOfStandby(data) : stationsOfPrimary(data);
  const arrow = isCut => h('svg.arrow', { class: isCut ? 'cut' : '', viewBox: '0 0 32 32', 'aria-hidden': true },
    h('path', { d: isCut ? 'M2 16h5m18 0h5M12 12l8 8m0-8l-8 8' : 'M3 16h25m-7-7l7 7-7 7' }));
  const station = ({ name, isOwn, isCut, state, figure, facts }, place) => h('li', place > 0 && arrow(isCut),
    h('.station', { class: isOwn ? 'own' : '' },
      h('.station-head', h('h3', name), isOwn && h('span.tag', 'this cluster'), state && badge(...state)),
      figure && h('p.figure', figure), facts.filter(Boolean).map(fact => h('p.note', fact))));
  const warnings = data.findings.filter(isOfStandby);
  return card('Primary and standby', 'The standby follows the backup of the primary.', h('ol.stations', stations.map(station)),
    warnings.length > 0 && h('ul.remarks.findings', findingList(warnings)));
}

function tiles({ history, stopped }) {
  const tile = (label, values, format, kind, value = values.at(-1)) => h('.card.tile',
    h('h2', label), h('p.figure', values.length ? format(value) : '–'), sparkline(history.timeMs, values, kind));
  // Clients repeat most refused attempts without an error, so only a stop makes them an alarm.
  const attempts = history.refusals;
  return h('.tiles',
    tile('Writes per second', history.writes, count, 'first'), tile('Reads per second', history.reads, count, 'second'),
    tile('Write latency, p99', history.writeP99Micros, value => value ? micros(value) : '–', 'first'),
    tile('Refused attempts, last minute', attempts, count, stopped.length ? 'third' : 'neutral', sum(attempts.slice(-60))));
}

// Returns the median round trip between two cities; null if no node of one hears a node of the other.
function roundTrip(one, other) {
  const times = one.nodes.flatMap(from => other.nodes.map(to => to.reachable && linkOf(from, to)))
    .filter(link => link?.answering).map(link => link.roundTripMicros).sort((a, b) => a - b);
  return times[times.length >> 1] ?? null;
}

// Draws the links as arcs above the cities. On a narrow screen, only their labels remain.
function arcs(cities) {
  const pairs = cities.flatMap((one, from) => cities.map((other, to) => ({ one, other, from, to })).slice(from + 1));
  const step = 34;
  const height = step * (cities.length - 1) + 26;
  const x = (place, reach) => 100 * (place + 0.5 + reach * 0.06 - Math.sign(reach) * 0.2) / cities.length;
  const drawn = pairs.map(pair => {
    const reach = pair.to - pair.from;
    const [left, right] = [x(pair.from, -reach), x(pair.to, reach)];
    return { ...pair, left, right, rise: step * reach, time: roundTrip(pair.one, pair.other) };
  });
  return h('.arcs', { class: cities.length > 5 ? 'many' : '', style: `--height:${height}px` },
    h('svg', { viewBox: `0 0 100 ${height}`, preserveAspectRatio: 'none', 'aria-hidden': true },
      drawn.map(({ left, right, rise, time }) => h('path', {
        class: time === null ? 'cut' : '',
        d: `M${left} ${height}C${left} ${height - rise * 4 / 3} ${right} ${height - rise * 4 / 3} ${right} ${height}`,
      }))),
    h('ul', { 'aria-label': 'Round trips between cities' }, drawn.map(({ one, other, left, right, rise, time }) =>
      h('li', { class: time === null ? 'bad' : '', style: `left:${(left + right) / 2}%;top:${height - rise}px` },
        h('span', `${one.name ?? 'unknown'} – ${other.name ?? 'unknown'} `), time === null ? 'no link' : micros(time)))));
}

function places(data) {
  const cities = citiesOf(data);
  const most = Math.max(1, ...data.nodes.map(node => node.leads));
  const row = node => {
    const [tone, text] = stateOf(node, data);
    return h('li', sign(tone), h('strong', node.name), h('span.note', [node.dc, node.host].filter(Boolean).join(' · ')), meter(node.leads / most),
      h('span.state', { class: tone === 'good' ? 'note' : tone }, text));
  };
  const box = city => {
    const up = city.nodes.filter(node => node.reachable).length;
    return h('.city', { class: up ? '' : 'down' },
      h('.city-head', h('h3', city.name ?? 'No city named'), h('span', { class: up < city.nodes.length ? 'bad' : 'note' },
        `${up} of ${city.nodes.length} up`)),
      h('ul', city.nodes.map(row)));
  };
  return card('Cities and nodes', cities.length > 1 ? 'Lines show measured round trips. Bars show leaderships.' : 'Bars show leaderships.',
    cities.length > 1 && arcs(cities),
    h('.cities', { style: `--columns:${cities.length > 5 ? 4 : cities.length}` }, cities.map(box)));
}

function nodeTable(data) {
  const known = figure => node => node.seenAtMs ? figure(node) : '–';
  const onDisk = ({ logBytes, storeBytes }) =>
    h('span', { title: `${bytes(logBytes)} of log files, ${bytes(storeBytes)} of tables` }, bytes(logBytes + storeBytes));
  const used = node => node.diskSizeBytes ? 1 - node.diskFreeBytes / node.diskSizeBytes : 0;
  const warnings = data.findings.filter(each => each.severity === 'warning' && !isOfStandby(each));
  const remarks = [...data.repair.remarks, ...data.nodes.filter(node => node.reachable)
    .flatMap(node => node.unreadyReasons.map(reason => `${node.name} is not ready: ${reason}`))];
  return card('Nodes', '“On disk” counts log files and tables. A silent node shows its last known figures.', table('Nodes', [
    ['Node', node => node.name], ['State', node => badge(...stateOf(node, data))], ['Address', node => h('code', node.addresses.join(' '))],
    ['Replicas', known(node => count(node.replicas)), 'number'], ['On disk', known(onDisk), 'number'],
    ['Disk free', known(node => [meter(used(node), used(node) > 0.9 ? 'bad' : ''), bytes(node.diskFreeBytes)]), 'number'],
    ['Reserve', known(node => bytes(node.diskReserveBytes)), 'number'], ['Memory', known(node => bytes(node.memoryBytes)), 'number'],
    ['Processor', known(node => `${Math.round(node.cpuMicros / 1e4)} %`), 'number'],
    ['Up for', known(node => span(node.uptimeMs)), 'number'], ['Release', known(node => node.release)]], data.nodes),
  warnings.length + remarks.length > 0 && h('ul.remarks', findingList(warnings), remarks.map(text => h('li', sign('warn'), text))));
}

const historyLengths = { '10 minutes': 0, '1 hour': 60, '6 hours': 360, '24 hours': 1440 };

// The overview has the seconds of ten minutes, and /v1/day the minutes of a day.
function charts(data, state) {
  const choice = ([text, minutes]) =>
    h('button.choice.calm', { 'aria-pressed': state.minutes === minutes, onclick: () => state.change({ minutes }) }, text);
  const choices = h('.choices.flat', { role: 'group', 'aria-label': 'History' }, h('div', Object.entries(historyLengths).map(choice)));
  const history = state.minutes ? state.extras['/v1/day'] : data.history;
  if (state.minutes && !history?.timeMs?.length) {
    return [choices, h('.card', empty(history?.problem ?? (history ? 'The first minute has not ended.' : 'Asking the nodes…')))];
  }
  const start = state.minutes && history.timeMs.findIndex(time => time > history.timeMs.at(-1) - 60e3 * state.minutes);
  const times = history.timeMs.slice(start);
  const lines = (writes, reads) =>
    [{ name: 'Writes', values: writes.slice(start), kind: 'first' }, { name: 'Reads', values: reads.slice(start), kind: 'second' }];
  return [choices, h('.pair', chart('Operations per second', times, lines(history.writes, history.reads), count),
    chart(state.minutes ? 'Latency, worst p99 of a minute' : 'Latency, p99', times, lines(history.writeP99Micros, history.readP99Micros), micros))];
}

function overview(data, state) {
  return [verdict(data), findings(data), pair(data), tiles(data), places(data), charts(data, state),
    nodeTable(data)];
}

// Keyspaces

function lossChoice(data, state) {
  const choice = group => {
    const members = names(group.nodes);
    const isChosen = members.every(name => state.lost.includes(name));
    const rest = state.lost.filter(name => !members.includes(name));
    return h('button.choice', { 'aria-pressed': isChosen, onclick: () => state.change({ lost: isChosen ? rest : [...rest, ...members] }) },
      group.label ?? group.name);
  };
  const named = key => groups(data.nodes.filter(key), key);
  const centers = named(node => node.dc && `${node.city}/${node.dc}`).map(group => ({ ...group, label: group.nodes[0].dc }));
  const hosts = named(hostOf).map(group => ({ ...group, label: group.nodes[0].host }));
  const rows = [['Cities', named(node => node.city)], ['Datacenters', centers], ['Hosts', hosts], ['Nodes', named(node => node.name)]];
  return card('What if we lose …', 'Choose any places. The cluster is not touched.',
    rows.filter(([, all]) => all.length).map(([label, all]) =>
      h('.choices', { role: 'group', 'aria-label': label }, h('span.note', label), h('div', all.map(choice)))));
}

function outcomeOf(keyspace, data, state) {
  if (!state.lost.length) {
    const spare = spareText(keyspace.spare, data);
    if (data.stopped.includes(keyspace.name)) return ['bad', 'Takes no writes now.', 'The overview names the cause and the next step.'];
    return spare ? ['plain', 'Serves now.', `It survives the further loss of ${spare}.`]
      : ['warn', 'Serves now.', 'The next loss can stop it.'];
  }
  const answer = state.whatIf?.keyspaces.find(other => other.name === keyspace.name);
  if (!answer || state.whatIf.asked !== state.lost) return ['plain', 'Asking the cluster…', ''];
  const part = `${count(answer.tabletsStopped)} of ${plural(keyspace.tablets, 'tablet')}`;
  const writes = answer.mayLoseWrites ? 'If the nodes are destroyed, the newest writes may be lost.' : 'No acknowledged write is lost.';
  const spare = spareText(answer.spare, data);
  return {
    'by itself': ['good', 'Would keep serving.', `${writes} ${spare ? `It then still survives the loss of ${spare}.` : 'The next loss could stop it.'}`],
    'when a voter elsewhere answers': ['warn', `Writes would stop in ${part}.`, `${writes} Writes need voters in two places.`],
    'by operator command': ['bad', `${part} would stop.`, `A node must return, or an operator must recover. ${writes}`],
    'not': ['bad', `${part} would stop.`, 'Some data has no copy on another node.'],
  }[answer.survives];
}

function placement(keyspace, data, state) {
  const seat = node => {
    const place = keyspace.places.find(other => other.node === node.name);
    const isLost = !node.reachable || state.lost.includes(node.name);
    const role = !place ? 'no replica' : place.leads ? `leads ${count(place.leads)}` : node.witness ? 'witness' : place.voters ? 'voter' : 'learner';
    const kind = [!place ? 'unused' : place.leads ? 'leader' : node.witness || !place.voters ? 'light' : '', isLost ? 'lost' : ''];
    return h('li.seat', { class: kind.join(' ') }, h('strong', node.name), h('span', isLost ? 'lost' : role));
  };
  return h('.placement', citiesOf(data).map(city => h('div',
    city.name && h('h3', city.name, keyspace.homes.includes(city.name) && h('span.tag', 'home')), h('ul', city.nodes.map(seat)))));
}

function spaceFacts({ liveBytes, reclaimableBytes, retainedBytes, tombstones, heldBy }) {
  const holder = heldBy && { scan: 'a scan', backup: `the backup ${heldBy.name}`, transaction: 'an open transaction' }[heldBy.kind];
  return [`${bytes(liveBytes)} live`, `${bytes(reclaimableBytes)} reclaimable`,
    `${bytes(retainedBytes)} retained${holder ? ` for ${holder}` : ''}`, plural(tombstones, 'tombstone')].join(' · ');
}

function keyspaces(data, state) {
  const box = keyspace => {
    const [tone, head, rest] = outcomeOf(keyspace, data, state);
    const { commit } = keyspace;
    const facts = [plural(keyspace.tablets, 'tablet'), plural(keyspace.voters, 'voter'), `${bytes(keyspace.bytes)} in tables`,
      `${count(keyspace.requestsPerSecond)} requests/s`,
      keyspace.quota.maxRate && `at most ${count(keyspace.quota.maxRate)} requests/s`,
      keyspace.quota.maxBytes && `at most ${bytes(keyspace.quota.maxBytes)}`,
      keyspace.quota.weight > 1 && `weight ${keyspace.quota.weight}`,
      commit && `a commit on ${commit.leader} waits for ${commit.node}, ${micros(commit.roundTripMicros)}`];
    return h('section.card.keyspace',
      h('.card-head', h('h2', keyspace.name), badge(...healthOf(keyspace, data)),
        keyspace.holds.map(name => h('span.tag.hold', `Legal hold: ${name}`))),
      h('p.note', facts.filter(Boolean).join(' · ')),
      h('p.note', spaceFacts(keyspace.space)), placement(keyspace, data, state),
      h('p.outcome', { class: tone }, sign(tone), h('span', h('strong', head), ' ', rest)),
      keyspace.risks.length > 0 && h('ul.remarks', keyspace.risks.map(text => h('li', sign('warn'), text))));
  };
  const hidden = data.keyspaceCount - data.keyspaces.length;
  return [title('Keyspaces', 'The places of all copies, and the losses that they survive.',
    hidden > 0 && ` tenon topology check lists ${plural(hidden, 'more keyspace')}.`),
  lossChoice(data, state), h('.pair.even', data.keyspaces.map(box))];
}

// Network

function traffic(nodes) {
  const links = nodes.flatMap(from => nodes.map(to => ({ from, to, link: linkOf(from, to) })))
    .filter(({ link }) => link).sort((one, other) => other.link.full - one.link.full);
  const state = link => link.full ? badge('warn', 'full') : link.answering ? 'has room' : 'silent';
  return links.length > 0 && card('Traffic', 'A full line slows the writes that need it. Full lines come first.', table('Traffic', [
    ['Link', ({ from, to }) => `${from.name} → ${to.name}`], ['Line', ({ link }) => state(link)],
    ['Rate', ({ link }) => `${(link.bytesPerSecond * 8 / 1e6).toFixed(1)} Mbit/s`, 'number'],
    ['Queue', ({ link }) => bytes(link.queuedBytes), 'number']], links));
}

function network(data) {
  const nodes = citiesOf(data).flatMap(city => city.nodes);
  const slowest = Math.max(1, ...nodes.flatMap(node => node.reachable ? node.peers.map(peer => peer.answering ? peer.roundTripMicros : 0) : []));
  const cell = (from, to) => {
    const link = linkOf(from, to);
    if (from === to) return h('td.self', h('span.unseen', 'itself'));
    if (!link) return h('td.unknown', '?');
    if (link.answering) return h('td.heat', { style: `--heat:${Math.round(8 + 30 * link.roundTripMicros / slowest)}%` }, micros(link.roundTripMicros));
    return link.relay ? h('td.relayed', `via ${link.relay}`) : h('td.cut', '✕ cut');
  };
  const label = (node, scope) => h('th', { scope }, h('strong', { class: node.reachable ? '' : 'bad' }, node.name), h('span.note', node.city));
  const broken = nodes.flatMap(to => {
    const deaf = nodes.filter(from => linkOf(from, to)?.answering === false);
    const problem = deaf.map(from => linkOf(from, to).problem).find(Boolean) ?? 'the connection is open, but no answer comes';
    return deaf.length ? [h('li', sign('bad'), `${list(names(deaf))} ${deaf.length > 1 ? 'do' : 'does'} not hear ${to.name}: ${problem}`)] : [];
  });
  return [title('Network', 'Each node sends heartbeats to each other node. A link counts only if the answers return.'),
    card('Round trips', 'The row hears the column. A question mark means that the row’s node is silent.',
      h('.scroll', { tabindex: 0, role: 'group', 'aria-label': 'Round trips' }, h('table.matrix',
        h('thead', h('tr', h('td'), nodes.map(node => label(node, 'col')))),
        h('tbody', nodes.map(from => h('tr', label(from, 'row'), nodes.map(to => cell(from, to))))))),
      broken.length > 0 && h('ul.remarks', broken)), traffic(nodes)];
}

// Tablets

function tablets(data, state) {
  const orders = {
    'Tablet': row => -row.tablet, 'Requests/s': row => row.requestsPerSecond, 'Lag': row => row.lagEntries, 'In tables': row => row.bytes,
  };
  const order = orders[state.sortedBy];
  const rows = [...data.tablets].sort((a, b) => order(b) - order(a) || a.tablet - b.tablet);
  const heading = text => !orders[text] ? text
    : h('button.sort', { 'aria-pressed': text === state.sortedBy, onclick: () => state.change({ sortedBy: text }) }, text);
  const bar = (key, format) => {
    const most = Math.max(1, ...rows.map(row => row[key]));
    return row => [meter(row[key] / most), h('span.value', format(row[key]))];
  };
  const silent = names(data.nodes.filter(node => !node.reachable));
  const voter = row => name => h('span.tag', { class: name === row.leader ? 'leader' : silent.includes(name) ? 'lost' : '' }, name);
  const health = row => row.problem ? badge('bad', row.problem) : !row.leader ? badge('bad', 'no leader')
    : row.voters.some(name => silent.includes(name)) ? badge('warn', 'voter silent') : row.moving ? badge('plain', 'moving') : badge('good', 'whole');
  const garbage = ({ space }) => space ? h('span', { title: spaceFacts(space) }, bytes(space.reclaimableBytes + space.retainedBytes)) : '–';
  const border = row => row.from ?? (row.from64 && `base64 ${row.from64}`);
  const keys = rows.some(border) ? [['First key', row => h('code', border(row))]] : [];
  const note = data.tabletCount > rows.length
    ? `The ${rows.length} of ${count(data.tabletCount)} tablets with the most load, lag or size.` : 'A tablet is a range of keys with its own leader.';
  const busiest = Math.max(1, ...data.nodes.map(node => node.requestsPerSecond));
  const load = node => node.reachable ? [meter(node.requestsPerSecond / busiest), h('span.value', count(node.requestsPerSecond))] : '–';
  const loads = card('Load of the nodes', '', table('Load of the nodes', [
    ['Node', node => node.name], ['Requests/s', load, 'number'], ['Leads', node => count(node.leads), 'number']], data.nodes));
  return [title('Tablets', note), h('.card', table('Tablets', [
    ['Tablet', row => row.tablet], ['Keyspace', row => row.keyspace], ['Requests/s', bar('requestsPerSecond', count), 'number'],
    ['State', health], ...keys, ['Leader', row => row.leader ?? '–'], ['Voters', row => row.voters.map(voter(row))],
    ['Lag', row => count(row.lagEntries), 'number'], ['In tables', bar('bytes', bytes), 'number'],
    ['Garbage', garbage, 'number']], rows, heading)), loads];
}

// Drills

const drillInterval = 90 * 864e5;

function drills(data) {
  const ago = time => `${span(data.timeMs - time)} ago`;
  const tile = level => {
    const passed = Math.max(0, ...data.drills.filter(drill => drill.level === level).map(drill => drill.passedAtMs ?? 0));
    const [tone, text] = !passed ? [level === data.levelToRehearse && !data.pair?.follower ? 'warn' : 'plain', 'Not rehearsed']
      : data.timeMs - passed > drillInterval ? ['warn', 'Overdue'] : ['good', 'Passed'];
    return h('.card.rehearsal', h('.card-head', h('h2', `Loss of a ${levels[level][0]}`), badge(tone, text)),
      h('p.figure', passed ? ago(passed) : 'never'),
      passed > 0 && h('p.note', `The next drill is due on ${new Date(passed + drillInterval).toISOString().slice(0, 10)}.`), h('code', `tenon drill run custom --lose ${level}=…`));
  };
  return [title('Drills', 'A drill injects a fault under load, and checks that no acknowledged write is lost. ', runbook('a-drill-is-overdue')),
    h('.thirds', Object.keys(levels).map(tile)),
    card('Last run of each drill', '', !data.drills.length ? empty('No drill has run on this cluster.', 'A drill leaves its result here when it ends.')
      : table('Drills', [
        ['Drill', drill => drill.name], ['Result', drill => drill.passed ? badge('good', 'passed') : badge('bad', 'failed')],
        ['Loss of', drill => levels[drill.level]?.[0] ?? '–'], ['Ran', drill => ago(drill.ranAtMs), 'number'],
        ['Longest pause', drill => micros(drill.gapMs * 1e3), 'number'], ['Writes lost', drill => count(drill.lost), 'number']], data.drills))];
}

// Events

function events(data, state) {
  const shown = data.events.filter(event => !state.onlyProblems || event.level !== 'info');
  const filter = (text, onlyProblems) =>
    h('button.choice.calm', { 'aria-pressed': state.onlyProblems === onlyProblems, onclick: () => state.change({ onlyProblems }) }, text);
  const line = event => h('li', h('time.note', { datetime: event.time, title: event.time }, clock(Date.parse(event.time))),
    badge({ info: 'plain', warning: 'warn', error: 'bad' }[event.level], event.level), h('strong', event.node),
    h('span.text', event.text, event.repeats > 0 && h('span.note', ` and ${count(event.repeats)} similar`), ' ',
      event.runbook && runbook(event.runbook)));
  return [title('Events', 'The newest notices, commands and changes of the mode, from all nodes.'),
    h('.card', h('.choices', h('div', filter('All', false), filter('Warnings and errors', true))),
      shown.length ? h('ol.events', shown.map(line)) : empty('Nothing to report.', 'Each node remembers the events since its start.'))];
}

export const screens = Object.entries({ overview, load, keyspaces, network, tablets, drills, events })
  .map(([id, draw]) => ({ id, title: id[0].toUpperCase() + id.slice(1), draw }));
