// node-redis logs in by each URL among the arguments, appends, and lists and kills a connection.
const assert = require('node:assert/strict');
const events = require('node:events');
const { readFileSync } = require('node:fs');
const { createClient } = require('redis');

async function main() {
  for (const [i, url] of process.argv.slice(2).entries()) {
    const socket = { reconnectStrategy: false, ...(url.startsWith('rediss') && { tls: true, ca: readFileSync(process.env.CA) }) };
    const admin = await createClient({ url, socket }).connect();
    const other = await createClient({ url, socket, name: `other${i}` }).on('error', () => {}).connect();
    await other.sendCommand(['EAPPEND', 'logins', 'Made']);
    const found = (await admin.clientList()).find((c) => c.name === `other${i}`);
    const killed = events.once(other, 'error');
    assert.equal(await admin.clientKill({ filter: 'ID', id: found.id }), 1);
    await killed;
    console.log(found.user);
    admin.destroy();
  }
}

main().catch((e) => {
  console.error(e);
  process.exit(1);
});
