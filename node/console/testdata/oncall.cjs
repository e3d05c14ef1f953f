// Logs in, and finds the cause and the remedy of each kind of trouble from the first page, as somebody who is on call.
// .ci/pages runs it.
const assert = require('node:assert/strict');
const fs = require('node:fs');
const { setTimeout: pause } = require('node:timers/promises');
const {
  click, connect, listen, loads, look, openPage, password, paste, press, run, sees, startCluster, state, submitLogin,
  writeUsers,
} = require('./harness.cjs');

const rowOf = (page, text) => page.locator('tbody tr', { hasText: text });
const headline = (page, name) => page.getByRole('heading', { name }).waitFor();
const command = (page, text) => page.locator('.command code:visible', { hasText: text }).first().textContent();

async function login(node) {
  const page = await openPage(node, null);
  await page.goto('streams?prefix=order-');
  await headline(page, 'Log in');
  assert.doesNotMatch(await page.content(), /production|wrong/);
  for (const [name, secret] of [['app', 'guess'], ['stranger', password]]) {
    await Promise.all([page.waitForResponse(/check/), submitLogin(page, name, secret)]);
    await sees(page, 'The name or the password is wrong.');
  }
  await look(page, 'login');
  await loads(page, () => submitLogin(page, 'app'));
  assert.equal(page.url(), `${node.console}streams?prefix=order-`);
  await sees(page, 'order-1');

  const tab = await page.context().newPage();
  await tab.goto('stream?stream=order-1');
  await sees(tab, 'OrderPlaced');
  await click(page, 'Latest');
  await loads(page, () => page.getByRole('button', { name: 'Log out' }).click());
  await Promise.all([headline(page, 'Log in'), headline(tab, 'Log in')]);
  await page.goBack();
  await headline(page, 'Log in');

  await loads(page, () => submitLogin(page, 'app'));
  await state(page, 'Live');
  writeUsers('read=order-*', 'a new password');
  await state(page, 'Ended');
  assert.doesNotMatch(await page.locator('main').textContent(), /order-1/);
  await page.reload();
  await sees(page, 'Your password is not valid any more');
  await loads(page, () => submitLogin(page, 'app', 'a new password'));
  await sees(page, 'order-1');
  await page.context().close();
}

// otherPort opens another application of the same host in the browser of an admin.
async function otherPort(page, node) {
  const secrets = [];
  const address = await listen(({ headers }, response) => {
    secrets.push(...[headers.authorization, headers.cookie].filter(Boolean));
    response.setHeader('Content-Type', 'text/html').end(`<a href="${node.console}streams">Streams</a>`);
  });
  await page.goto(address);
  const isAnswered = (url, mode) => fetch(url, { mode, credentials: 'include' }).then(() => true, () => false);
  for (const mode of ['cors', 'no-cors']) {
    const url = `${node.console}download?stream=order-1&version=0&part=payload`;
    assert.equal(await page.evaluate(`(${isAnswered.toString()})('${url}', '${mode}')`), false);
  }
  assert.deepEqual(secrets, []);
  await click(page, 'Streams');
  await sees(page, 'order-1');
}

async function firstEvent(page, node) {
  await page.goto('./');
  paste(await command(page, 'EAPPEND'), node);
  await rowOf(page, 'OrderPlaced').waitFor();
}

async function stuckModel(page, node, db) {
  const probe = await connect(node, 'sales:probe');
  const { position } = await probe.sendCommand(['EPREAD', '*', 'FROM', '0']);
  const sales = [1, 2, -3].flatMap((cents, n) => [`sale-{9}-${n + 1}`, 'Sold', 'PAYLOAD', JSON.stringify({ cents })]);
  await db.sendCommand(['EMAPPEND', '{9}', ...sales]);
  await page.goto('./');
  const row = rowOf(page, /sales.*stuck.*own log/s);
  while (!await row.count()) { // the model fails, and comes back to its checkpoint
    const model = await connect(node, 'sales');
    await model.sendCommand(['EPREAD', '*', 'FROM', position]);
    model.destroy();
    await pause(500);
  }
  await loads(page, () => row.getByRole('link').click());
  const transaction = page.getByRole('table', { name: 'Transaction' });
  assert.equal(await transaction.locator('tbody tr').count(), 3);
  await transaction.getByText('{"cents":-3}').waitFor();

  await db.sendCommand(['EGROUP', 'CREATE', 'receipts', 'FROM', '0', 'PREFIX', 'sale-{9}-3']);
  const { events: [{ receipt }] } = await db.sendCommand(['EGREAD', 'receipts', 'worker', 'BLOCK', '60000']);
  await db.sendCommand(['EGFAIL', 'receipts', receipt, 'PARK', 'REASON', 'ValueError at receipts.py:41']);
  await loads(page, () => transaction.getByRole('link', { name: 'Sold' }).last().click());
  await rowOf(page, /receipts.*parked.*ValueError/s).waitFor();
  await look(page, 'event-transaction', true);
  await page.screenshot({ path: 'event-page.png', fullPage: true }); // for docs/images
  await db.sendCommand(['EGROUP', 'DROP', 'receipts']);
}

// reportedFailure lets the model say why it is stuck, at another node than that of the console.
async function reportedFailure(page, otherNode, db) {
  const { events: [poison] } = await db.sendCommand(['ESCAN', 'sale-{9}-3', '-', '+']);
  const model = await connect(otherNode, 'sales');
  await model.sendCommand(['CLIENT', 'REPORT', 'STUCK', poison.event_id, 'ValueError at sales.py:41']);
  await page.goto('./');
  const row = rowOf(page, /sales.*stuck.*fails on.*sale-\{9\}-3.*ValueError at sales.py:41.*Correct the read model/s);
  await row.waitFor();
  await look(page, 'overview-reported', true);
  await model.sendCommand(['CLIENT', 'REPORT', 'WRONGPOS']);
  const stopped = rowOf(page, /sales.*stopped.*WRONGPOS.*rebuild/s);
  await stopped.waitFor();
  await model.sendCommand(['CLIENT', 'REPORT', 'OK']);
  await stopped.waitFor({ state: 'detached' });
  model.destroy();
}

async function pausedGroup(page, node, db) {
  await db.sendCommand(['EGROUP', 'CREATE', 'mail', 'FROM', '0', 'PREFIX', 'order-']);
  await db.sendCommand(['EGROUP', 'PAUSE', 'mail']);
  await page.goto('./');
  await loads(page, () => rowOf(page, /mail.*paused/s).getByRole('link', { name: 'mail' }).click());
  await look(page, 'group-paused', true);
  paste(await command(page, 'RESUME'), node);
  await sees(page, 'the group has no worker');
  await db.sendCommand(['EGROUP', 'DROP', 'mail']);
}

async function heldStream(page, node, db) {
  const fail = async (...how) => {
    const reason = 'Traceback:\n  billing.py, line 7\nKeyError';
    const { events: [{ receipt }] } = await db.sendCommand(['EGREAD', 'billing', 'worker', 'BLOCK', '60000']);
    await db.sendCommand(['EGFAIL', 'billing', receipt, ...how, 'REASON', reason]);
  };
  await db.sendCommand(['EGROUP', 'CREATE', 'billing', 'FROM', '0', 'PREFIX', 'invoice-']);
  for (const [n, how] of [['PARK'], ['PARK'], ['DELAY', '3600000']].entries()) {
    await db.sendCommand(['EAPPEND', `invoice-${n}`, 'ShoppingCartItemQuantityChanged']);
    await fail(...how);
  }
  await db.sendCommand(['EAPPEND', 'invoice-0', 'InvoicePaid']);
  await page.goto('./');
  await rowOf(page, /billing.*2 streams held/s).waitFor();
  await look(page, 'overview-held', true);
  await click(page, 'InvoicePaid');
  await rowOf(page, /billing.*holds back its stream/s).waitFor();
  await click(page, 'Replay or discard that event');
  const row = rowOf(page, /invoice-0.*1 later event/s);
  assert.match(await row.innerText(), /line 7\nKeyError/);
  await row.locator('summary').click();
  await look(page, 'group-held', true);

  const desk = await openPage(node, 'desk');
  await desk.goto(page.url());
  await sees(desk, 'hold back 2 streams');
  const offered = await desk.locator('.command code').allTextContents();
  assert.notEqual(offered.length, 0);
  for (const line of offered) assert.match(line, / --user USER --askpass EGROUP /);
  await desk.goto('event?stream=invoice-0&version=0');
  await look(desk, 'event-parked', true);
  await desk.context().close();

  // An open row with the focus stays open while the page changes, and goes once its event does.
  await page.setViewportSize({ width: 320, height: 720 });
  await page.getByText('Retry now').click();
  paste(await command(page, 'RETRY'), node);
  await sees(page, 'No event is leased or delayed');
  paste(await command(page, 'REPLAY'), node);
  await row.waitFor({ state: 'detached' });
  await sees(page, 'hold back 1 stream');
  await page.setViewportSize({ width: 1280, height: 720 });
}

async function phone(node) {
  const page = await openPage(node, 'admin', { viewport: { width: 320, height: 720 } });
  await page.goto('latest?prefix=invoice-*');
  const name = page.locator('td a', { hasText: 'ShoppingCartItemQuantityChanged' }).first();
  const isWhole = await name.evaluate((link) => link.scrollHeight <= link.clientHeight
    && [...link.firstChild.childNodes].filter((word) => word instanceof Text).every((word) => {
      const range = new Range();
      range.selectNode(word);
      return range.getClientRects().length === 1;
    }));
  assert.ok(isWhole, 'the name is cut, or breaks within a word');
  await look(page, 'latest-names');
  await page.context().close();
}

async function mistakes(page, db) {
  await page.goto('search');
  await page.getByLabel('Event names').fill('Sold');
  await page.getByLabel('Committed since').fill('yesterday');
  await press(page, 'Enter');
  await sees(page, 'Committed since: expected a time');
  await look(page, 'search-mistake');
  await page.locator(':focus').fill('2020-01-01');
  await press(page, 'Enter');
  assert.equal(await page.locator('tbody tr').count(), 3);

  const payload = JSON.stringify({ scan: 'x'.repeat(2 << 20) });
  await db.sendCommand(['EAPPEND', 'scan-1', 'Scanned', 'PAYLOAD', payload]);
  await page.goto('event?stream=scan-1&version=0');
  const link = page.getByLabel('Download the payload');
  const [download] = await Promise.all([page.waitForEvent('download'), link.click()]);
  assert.equal(fs.readFileSync(await download.path(), 'utf8'), payload);
}

async function deadNodes(page, nodes) {
  await page.goto('./');
  await sees(page, 'The failure of one node would stop no bucket');
  await page.keyboard.press('j');
  await rowOf(page, 'Scanned').getByRole('link').first().focus();
  const db = await connect(nodes[0], 'checkout');
  await db.sendCommand(['EAPPEND', 'order-2', 'WhileHeld']);
  await sees(page, 'Press Escape');
  assert.equal(await page.locator(':focus').textContent(), 'Scanned');
  nodes[2].kill('SIGKILL');
  await headline(page, 'The cluster is degraded, but serves');
  await sees(page, /One more failure can stop the store. It needs node 0 .*, node 1/);
  await rowOf(page, /Node 2.*Start it again/s).waitFor();
  await look(page, 'overview-one-down', true);

  nodes[1].kill('SIGSTOP');
  await headline(page, 'The cluster is down');
  await sees(page, 'Reads and appends fail.');
  await look(page, 'overview-down', true);
  let status; // a leader answers until it notices that it is alone
  do status = (await page.goto('stream?stream=order-1')).status(); while (status === 200);
  assert.equal(status, 503);
  nodes[1].kill('SIGCONT');
  await sees(page, 'OrderPlaced');

  const cluster = await page.context().newPage();
  await cluster.goto('cluster');
  await Promise.all([state(page, 'Live'), state(cluster, 'Live')]);
  await rowOf(cluster, /^\s*node 2/).waitFor();
  assert.doesNotMatch(await rowOf(cluster, /^\s*node 2/).textContent(), /caught up/);
  nodes[0].kill('SIGSTOP');
  // Long before the connection counts as lost, which would add the word Offline.
  await Promise.all([page, cluster].map((shown) => state(shown, /^\d+ s old$/)));
  await headline(cluster, 'The state of the cluster is not known');
  await look(cluster, 'cluster-hung');
}

async function main() {
  const nodes = await startCluster(3);
  const [node] = nodes;
  const db = await connect(node, 'checkout');
  const page = await openPage(node, 'admin');
  await firstEvent(page, node);
  await login(node);
  await otherPort(page, node);
  await stuckModel(page, node, db);
  await reportedFailure(page, nodes[1], db);
  await pausedGroup(page, node, db);
  await heldStream(page, node, db);
  await phone(node);
  await mistakes(page, db);
  await deadNodes(page, nodes);
}

run(main);
