/**
 * Carts that several writers fill at the same time, and a read model that counts what is in them. Both can be killed at any
 * moment, and so can the server.
 *
 *     node carts.js redis://localhost:9090 fill 1000      put 1,000 items into carts
 *     node carts.js redis://localhost:9090 count file     keep in a file how many items each cart has
 */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { type Expected, SierraDB, WrongVersion } from 'sierradb';

type Cart = { ItemAdded: number };
const carts = 200;
const writers = 16;

/** An item belongs behind the last one that its writer has seen. */
async function fill(db: SierraDB<Cart>, items: number): Promise<void> {
  const last = new Map<string, Expected>();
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
async function count(db: SierraDB<Cart>, file: string): Promise<void> {
  const { position, items } = (existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : { items: {} }) as { position?: string; items: Record<string, number> };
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

async function main([url, what, argument]: [url: string, what: string, argument: string]): Promise<void> {
  const db = new SierraDB<Cart>(url, { strict: true });
  if (what === 'count') await count(db, argument);
  else await Promise.all(Array.from({ length: writers }, () => fill(db, Math.floor(Number(argument) / writers))));
  db.close();
}

void main(process.argv.slice(2) as [string, string, string]);
