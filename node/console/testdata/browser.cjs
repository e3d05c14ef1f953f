// Uses the pages of streams, events and groups of three nodes in Chromium. .ci/pages runs it.
const assert = require('node:assert/strict');
const events = require('node:events');
const {
  click, connect, hostile, isInert, loads, look, openPage, password, press, run, sees, startCluster, state, writeUsers,
} = require('./harness.cjs');

async function fill(append) {
  for (const name of hostile) await append(name, name, Buffer.from(`${name}\r\xff`, 'latin1'), { $causationId: name });
  for (let n = 0; n < 120; n++) await append('prices', 'PriceChanged', { sku: `tea-${n % 7}`, cents: 450 + n * 5 });
  for (let order = 1041; order < 1044; order++) {
    const metadata = { $correlationId: `checkout-${order}` };
    for (const [stream, name, payload] of [
      [`cart-${order}`, 'CheckedOut', { items: 2 }],
      [`order-${order}`, 'OrderPlaced', { order, lines: [{ sku: 'tea-3', quantity: 2 }], gift: false }],
      [`payment-${order}`, 'PaymentTaken', { order, cents: 930 }],
      [`order-${order}`, 'OrderShipped', { order, parcels: 1 }],
    ]) metadata.$causationId = (await append(stream, name, payload, metadata)).event_id;
  }
}

async function hostileNames(page, append) {
  await page.goto('./');
  await isInert(page);
  await look(page, 'overview-hostile', true);
  await click(page, 'Streams');
  await look(page, 'streams');
  for (const name of hostile) {
    await page.goto(`./?prefix=${encodeURIComponent(name)}`);
    await loads(page, () => page.locator('tbody a').click());
    await state(page, 'Live');
    await append(name, name, { [name]: name });
    await sees(page, '2 events');
    await page.getByRole('textbox').fill('0');
    await press(page, 'Enter');
    await loads(page, () => page.locator('tbody a').click());
    assert.equal(new URL(page.url()).searchParams.get('stream'), name);
    await isInert(page);
    if (name === hostile[1] || name.length === 255) await look(page, `hostile-${name.length}`);
  }
  await page.goto('latest');
  await look(page, 'latest');
}

async function hostileTags(page, db) {
  for (const tag of hostile) await db.sendCommand(['EAPPEND', 'tagged', tag, 'TAG', tag, 'TAG', 'show:1']);
  for (const [version, tag] of hostile.entries()) {
    await page.goto(`event?stream=tagged&version=${version}`);
    await isInert(page);
    if (tag.length === 255) await look(page, 'event-tags');
    await loads(page, () => page.locator('dd a').first().click());
    assert.equal(new URL(page.url()).searchParams.get('tag'), tag);
    assert.equal(await page.locator('tbody tr').count(), 1);
    await isInert(page);
    if (tag === hostile[1] || tag.length === 255) await look(page, `search-tag-${tag.length}`);
  }
  await page.getByRole('searchbox', { name: 'Tag' }).fill('show:1');
  await press(page, 'Enter');
  assert.equal(await page.locator('tbody tr').count(), hostile.length);
  await look(page, 'search-tag');
}

// tenant has more streams than the page Latest watches one by one.
async function tenant(page, db) {
  const sales = Array.from({ length: 1100 }, (_, n) => [`{shop}sale-${1000 + n}`, 'Sold']);
  for (let n = 0; n < sales.length; n += 100) await db.sendCommand(['EMAPPEND', '{shop}', ...sales.slice(n, n + 100).flat()]);
  const { event_id: id } = await db.sendCommand(['EAPPEND', '{shop}zebra', hostile[1], 'TAG', 'show:1']);
  await page.goto('latest');
  await page.locator('tbody tr').first().filter({ hasText: '{shop}zebra' }).waitFor();
  await look(page, 'latest-tenant');
  await click(page, 'Search');
  await look(page, 'search');
  await page.getByRole('searchbox', { name: 'Event id' }).fill(id);
  await press(page, 'Enter');
  await click(page, 'show:1');
  assert.equal(await page.locator('tbody tr').count(), 1);
  await look(page, 'search-tenant');
}

async function keyboard(page, append) {
  await page.goto('./');
  await page.keyboard.type('/pri');
  await press(page, 'Enter');
  await page.keyboard.press('j');
  await press(page, 'Enter');
  await look(page, 'stream');
  await page.keyboard.type('jjk');
  await append('prices', 'WhileHeld', {});
  await sees(page, 'Press Escape');
  assert.match(await page.evaluate('document.activeElement.href'), /version=119/);
  await page.keyboard.press('Escape');
  await sees(page, 'WhileHeld');
  await page.getByRole('button', { name: 'Freeze page' }).click();
  await state(page, 'Frozen');
  await append('prices', 'WhileFrozen', {});
  await page.keyboard.press('Enter');
  await sees(page, 'WhileFrozen');
  await press(page, 'n');
  assert.equal(await page.locator('td').first().textContent(), '71');
  await press(page, 'p');
  await sees(page, 'WhileFrozen');
}

async function causesAndEffects(page) {
  await page.goto('stream?stream=order-1042');
  await click(page, 'OrderShipped');
  await click(page, 'OrderPlaced');
  await look(page, 'event');
  await click(page, 'Search for effects');
  assert.match(await page.locator('tr', { hasText: 'effect' }).textContent(), /payment-1042/);
  await look(page, 'related');
}

// groups parks events for each cause, and then with hostile names and reasons.
async function groups(page, db, append) {
  const send = (...words) => db.sendCommand(words.map((word) => (Buffer.isBuffer(word) ? word : String(word))));
  // Most of these groups park several events of one stream.
  const create = (group, ...more) => send('EGROUP', 'CREATE', group, 'FROM', 0, 'ONPARK', 'OVERTAKE', ...more);
  const take = async (group, consumer, from = db) =>
    (await from.sendCommand(['EGREAD', group, consumer, 'COUNT', '1', 'BLOCK', '60000'])).events[0].receipt;
  const park = async (group, ...more) => send('EGFAIL', group, await take(group, 'worker'), 'PARK', ...more);
  const short = (name) => name.slice(0, 64); // as the name of a group or of a consumer
  await create('billing', 'PREFIX', 'order-', 'EVENTS', 'OrderPlaced', 'TRIES', 1, 'TIMEOUT', 1);
  await take('billing', 'silent');
  await page.goto('group?name=billing');
  await sees(page, 'Its lease expired');
  await send('EGROUP', 'UPDATE', 'billing', 'TIMEOUT', 3_600_000);
  await park('billing');
  await sees(page, 'No reason is stored');
  const leaving = await db.duplicate().connect();
  await take('billing', 'leaving', leaving);
  leaving.destroy();
  await sees(page, 'The connection of its consumer closed');
  for (let n = 0; n < 5; n++) await append('order-1044', 'OrderPlaced', {});
  await park('billing', 'REASON', 'ValueError: no such customer: 1044');
  await take('billing', 'invoicing-7');
  await sees(page, 'invoicing-7');
  await sees(page, 'no such customer');
  await look(page, 'group', true);

  for (const name of hostile) await create(short(name), 'PREFIX', 'prices', 'TIMEOUT', 3_600_000);
  const all = 'W'.repeat(128);
  await create(all, 'TIMEOUT', 3_600_000);
  for (const name of hostile) await take(all, short(name));
  const reasons = [...hostile, 'W'.repeat(2000), Buffer.from('a\xff\x00b', 'latin1')];
  for (const reason of reasons) await park(all, 'REASON', reason);
  for (let n = 0; n < 51; n++) await park(hostile[1], 'REASON', `${hostile[n % hostile.length]} (${n})`);
  await page.goto('groups');
  await look(page, 'groups');
  await page.goto('consumers');
  await isInert(page);
  await look(page, 'consumers-hostile', true);
  for (const name of [...hostile.map(short), all]) {
    await page.goto('groups');
    const indexOf = (links, name) => links.findIndex((link) => new URL(link.href).searchParams.get('name') === name);
    const at = await page.locator('tbody a').evaluateAll(indexOf, name);
    await loads(page, () => page.locator('tbody a').nth(at).click());
    await state(page, 'Live');
    assert.equal(new URL(page.url()).searchParams.get('name'), name);
    await isInert(page);
  }
  await look(page, 'group-hostile', true);
  await create('stuck', 'TAG', hostile[1], 'OR', 'EVENTS', 'Stuck', 'TIMEOUT', 3_600_000);
  await page.goto('group?name=stuck');
  await sees(page, 'No consumer is connected');
  for (const [n, reason] of reasons.entries()) {
    await append(hostile[n] ?? `stuck-${n}`, 'Stuck', {});
    const receipt = await take('stuck', short(hostile[n % hostile.length]));
    await send('EGFAIL', 'stuck', receipt, 'DELAY', 3_600_000, 'REASON', reason);
  }
  const { events: delayed } = await send('EGROUP', 'PENDING', 'stuck');
  await send('EGROUP', 'RETRY', 'stuck', delayed[0].receipt);
  await take('stuck', hostile[1]);
  await sees(page, 'more, to');
  await isInert(page);
  await look(page, 'group-stuck', true);
  await page.goto(`group?name=${encodeURIComponent(hostile[1])}`);
  await press(page, 'n');
  await sees(page, '(50)');
  assert.equal(await page.getByRole('table', { name: 'Parked events' }).locator('tbody tr').count(), 1);
}

async function fewRights(page) {
  await page.goto('groups');
  assert.deepEqual(await page.locator('tbody a').allTextContents(), ['billing']);
  await page.goto('stream?stream=prices');
  await sees(page, 'may not read prices');
  await look(page, 'forbidden');
  await click(page, 'Latest');
  await state(page, 'Live');
  assert.equal(await page.locator('tbody tr').count(), 11);
  writeUsers('read=prices');
  await state(page, 'Ended');
  await look(page, 'ended');
}

async function main() {
  const nodes = await startCluster(3);
  const db = await connect(nodes[0], 'invoicing');
  const open = (username, options) => openPage(nodes[0], username, options);
  const append = (stream, name, payload, metadata = {}) => db.sendCommand(['EAPPEND', stream, name,
    'PAYLOAD', Buffer.isBuffer(payload) ? payload : JSON.stringify(payload), 'METADATA', JSON.stringify(metadata)]);
  await fill(append);
  const page = await open('admin');
  await hostileNames(page, append);
  await keyboard(page, append);
  await causesAndEffects(page);
  await groups(page, db, append);
  await fewRights(await open('app'));
  await hostileTags(page, db);
  await tenant(await open('shop'), db);

  const plain = await open(null, { javaScriptEnabled: false, httpCredentials: { username: 'admin', password } });
  await plain.goto('./');
  await click(plain, "the browser's dialog");
  await sees(plain, 'The charts need JavaScript');
  await click(plain, 'All streams');
  for (const name of ['prices', 'Oldest', 'PriceChanged']) await click(plain, name);
  await sees(plain, 'Version 49');

  await page.goto('cluster');
  await look(page, 'cluster-healthy');
  nodes[2].kill();
  await events.once(nodes[2], 'exit');
  await append('prices', 'PriceChanged', {});
  await page.locator('tbody tr').first().filter({ hasText: /node 2.*transaction/s }).waitFor();
  await page.locator('tbody tr', { hasText: /bucket 0.*degraded/s }).waitFor();
  await page.locator('header .cluster', { hasText: 'production' }).waitFor();
  await look(page, 'cluster');

  db.destroy();
  nodes[1].kill('SIGKILL');
  const unavailable = await open('admin');
  let status; // a leader answers until it notices that it is alone
  do status = (await unavailable.goto('groups')).status(); while (status === 200);
  assert.equal(status, 503);
  await look(unavailable, 'groups-unavailable');
  await sees(page, 'Advice: too few nodes are up');
  await look(page, 'cluster-advice');

  nodes[0].kill();
  assert.deepEqual(await events.once(nodes[0], 'exit'), [0, null]);
  await state(page, 'Offline');
}

run(main);
