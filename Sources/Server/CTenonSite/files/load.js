// The screen Load. It shows the answer of /v1/load, which names the causes of the load.
import { h, card, empty, meter, table, count, bytes, micros, clock, list, title, runbook } from './drawing.js';

// Returns a key as text; null if this principal may not read it.
const keyOf = (row, name) => row[name] ?? (row[`${name}64`] === undefined ? null : `base64 ${row[`${name}64`]}`);
const digest = text => h('code.note', { title: 'The digest of a key that you may not read' }, text ? `#${text}` : '–');
const key = row => keyOf(row, 'key') === null ? digest(row.keyDigest) : h('code.wrap', keyOf(row, 'key'));
const share = row => h('span.note', ` ${Math.round(100 * row.countOfSource / row.count)} %`);
const range = row => `${row.keyspace}, tablet ${row.tablet}`;

function keysInUse(row) {
  const [first, last] = [keyOf(row, 'firstKey'), keyOf(row, 'lastKey')];
  return first === null ? h('span.note', 'hidden') : h('code.wrap', first === last ? first : `${first} … ${last}`);
}

function tables({ seconds, principals, keyspaces, ranges, keys, conflicts, slow }) {
  const rate = total => count(total < 10 * seconds ? Math.ceil(10 * total / seconds) / 10 : Math.round(total / seconds));
  const bar = (label, rows) => [label, row => [meter(row.count / rows[0].count), h('span.value', rate(row.count))], 'number'];
  const figures = rows => [bar('Requests/s', rows), ['Writes/s', row => rate(row.writes), 'number']];
  const mostBy = ['Most by', row => [row.principal, share(row)]];
  const box = (name, note, rows, columns, none) => card(name, note, rows.length ? table(name, columns, rows) : h('p.note', none));
  return [
    h('.pair.even',
      box('Principals', '', principals, [['Principal', row => row.principal], ...figures(principals),
        ['Most from', row => [row.address, share(row)]]], 'No request has arrived.'),
      box('Keyspaces', '', keyspaces, [['Keyspace', row => row.keyspace], ...figures(keyspaces), mostBy], 'No request has arrived.')),
    box('Key ranges', 'A key appears only if you may read it.', ranges, [['Range', range], ['Keys in use', keysInUse], ...figures(ranges),
      ['Received/s', row => bytes(row.requestBytes / seconds), 'number'], mostBy], 'No request has arrived.'),
    box('Busy keys', '', keys, [['Key', key], ['Range', range], ...figures(keys), mostBy], 'No key stands out.'),
    box('Conflicts', 'Conditions that have failed, and waits for a lock.', conflicts,
      [['Key', key], ['Range', range], bar('Conflicts/s', conflicts)], 'No writes have collided.'),
    box('Slow requests', ['The newest of all nodes. ', runbook('requests-are-slow')], slow, [
      ['Time', row => clock(Date.parse(row.time))], ['Principal', row => row.principal], ['From', row => row.address],
      ['Request', row => `${row.op} at ${row.node}`], ['Range', range], ['Key', row => digest(row.keyDigest)],
      ['Took', row => micros(row.micros), 'number'], ['Mostly', longestPhase], ['Result', row => row.refusal ?? 'served']], 'No request was slow.')];
}

// Syncing is a part of replicating, and names the cause if it takes most of that time.
function longestPhase({ phaseMicros: { syncing, replicating, ...others } }) {
  return Object.entries({ ...others, syncing, replicating: replicating - syncing }).sort((a, b) => b[1] - a[1])[0][0];
}

export function load(data, state) {
  const answer = state.extras['/v1/load'];
  if (!answer?.seconds) return [title('Load', 'The causes of the load.'), h('.card', empty(answer?.problem ?? 'Asking the nodes…'))];
  const missing = answer.missing.length > 0 && ` The load of ${list(answer.missing)} is missing.`;
  return [title('Load', `The last ${answer.seconds} s, estimated from samples. Refused requests count too.`, missing), tables(answer)];
}
