// Takes the steps of TestLogin_Packages, one a line, and answers each with a line.
const { readFileSync } = require('node:fs');
const { createInterface } = require('node:readline');
const { inspect } = require('node:util');
const { SierraDB } = require(process.env.SIERRADB_E2E_TYPESCRIPT);

const clients = {};
const loops = {};
const shown = (v) => inspect(v, { depth: null, showHidden: true }).replaceAll('\n', ' ');

async function count(items) {
  let n = 0;
  while (!(await items.next()).done) n++;
  return n;
}

async function take({ do: what, name, url, user, password, ca, stream, after }) {
  const db = clients[name];
  switch (what) {
    case 'open':
      clients[name] = new SierraDB(url, { user, password, name, tls: ca && { ca: readFileSync(ca) }, patience: 3_600_000 });
      return `ok ${shown(clients[name])}`;
    case 'append':
      return db.append(stream, 'Made');
    case 'read':
      return count(db.read(stream));
    case 'streams':
      return count(db.streams(stream));
    case 'until_end':
      return count(db.follow(after, { stream, untilEnd: true }));
  }
  const loop = (loops[`${name} ${stream}`] ??= db.follow(after, { stream }));
  return (await loop.next()).value.version;
}

createInterface({ input: process.stdin }).on('line', (line) => {
  take(JSON.parse(line)).then((answer) => console.log(`${answer}`), (e) => console.log(`${e.code} ${shown(e)}`));
});
