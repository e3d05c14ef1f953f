/**
 * Carts that several writers fill at the same time, and a read model that counts what is in them. Both can be killed at any
 * moment, and so can the server.
 *
 *     node carts.cjs CLIENT redis://localhost:9090 fill 1000      put 1,000 items into carts
 *     node carts.cjs CLIENT redis://localhost:9090 count file     keep in a file how many items each cart has
 */
const { existsSync, readFileSync, renameSync, writeFileSync } = require('node:fs');
const { SierraDB, WrongVersion } = require('node:module').createRequire(`${process.argv[2]}/`)('sierradb');

const carts = 200;
const writers = 16;

/** An item belongs behind the last one that its writer has seen. */
async function fill(db, items) {
  const last = new Map();
  for (let n = 0; n < items; n++) {
    const cart = `basket-${Math.floor(Math.random() * carts)}`;
    for (let placed = false; !placed; ) {
      try {
        last.set(cart, await db.append(cart, 'ItemAdded', n, { expected: last.get(cart) ?? 'empty' }));
        placed = true;
      } catch (e) {
        if (!(e instanceof WrongVersion)) throw e;
        last.set(cart, e.current ?? 'empty'); // somebody was faster: decide anew
      }
    }
  }
}

/** The position stands in the same file as the counts: so each event counts once. */
async function count(db, file) {
  const { position, items } = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : { items: {} };
  let saved = Date.now();
  for await (const e of db.follow(position)) {
    if (e.stream.startsWith('basket-')) items[e.stream] = (items[e.stream] ?? 0) + 1;
    if (!e.more || Date.now() - saved > 50) {
      writeFileSync(`${file}.new`, JSON.stringify({ position: e.position, items }));
      renameSync(`${file}.new`, file);
      saved = Date.now();
    }
  }
}

async function main([url, what, argument]) {
  const db = new SierraDB(url);
  if (what === 'count') await count(db, argument);
  else await Promise.all(Array.from({ length: writers }, () => fill(db, Math.floor(Number(argument) / writers))));
  db.close();
}

void main(process.argv.slice(3));
