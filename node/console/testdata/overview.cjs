// Uses the overview and the list of consumers of six nodes in Chromium. .ci/pages runs it.
const assert = require('node:assert/strict');
const { setTimeout: pause } = require('node:timers/promises');
const {
  checksLooks, click, connect, hostile, isInert, look, openPage, paste, run, sees, startCluster, state, status,
} = require('./harness.cjs');

const rowOf = (page, text) => page.locator('tbody tr', { hasText: text });

// repeat does something again and again, as an application would, until the function that it returns is called.
function repeat(every, act) {
  let isStopped = false;
  const ended = (async () => {
    for (let n = 0; !isStopped; n++) {
      await act(n).catch(() => {}); // it goes on after a failover
      await pause(every);
    }
  })();
  return () => {
    isStopped = true;
    return ended;
  };
}

// failOnEvents is a read model whose handler fails: it connects, reads the page behind its checkpoint, and leaves.
function failOnEvents(node, name, checkpoint) {
  return repeat(1000, async () => {
    const db = await connect(node, name);
    await db.sendCommand(['EPREAD', '*', 'FROM', checkpoint, 'COUNT', '20']).finally(() => db.destroy());
  });
}

async function followEvents(node, name) {
  const db = await connect(node, name);
  let position = '0';
  return repeat(100, async () => {
    ({ position } = await db.sendCommand(['EPREAD', '*', 'FROM', position, 'COUNT', '1000', 'BLOCK', '1000']));
  });
}

function sell(db) {
  const append = (stream, name, payload, ...more) =>
    db.sendCommand(['EAPPEND', stream, name, 'PAYLOAD', JSON.stringify(payload), ...more]);
  let order = 1000;
  return repeat(100, async (n) => {
    for (let more = 1 + Math.sin(n / 25) + Math.sin(n / 9) / 2; more > 0; more--) {
      order++;
      await append(`cart-${order}`, 'CheckedOut', { items: 1 + order % 4 });
      await append(`order-${order}`, 'OrderPlaced', { order, sku: `tea-${order % 7}` });
      await append(`payment-${order}`, 'PaymentTaken', { order, cents: 450 + order % 90 * 5 });
      await append(`stock-tea-${order % 7}`, 'Reserved', { order });
    }
    if (n % 12 === 0) await append('order-1001', 'OrderPlaced', {}, 'EXPECTED_VERSION', 'empty');
  });
}

// agree waits until the page has the verdict that the tool prints at the same node, and that is a given one.
async function agree(page, node, expected) {
  let printed, shown;
  for (const end = Date.now() + 120_000; Date.now() < end; await pause(500)) {
    printed = (await status(node)).text.match(/^verdict: (.*)$/m)?.[1];
    shown = await page.locator('.verdict').evaluate(({ dataset, children }) => {
      const reasons = [...children[0].querySelectorAll('.reason')].map((reason) => reason.textContent);
      return [dataset.grade, reasons.join('; ')].filter(Boolean).join(': ');
    });
    if (printed === shown && expected.test(shown)) return;
  }
  assert.fail(`status says "${printed}", and the page "${shown}"; expected ${expected}`);
}

async function empty(page, node) {
  await page.goto('./');
  await agree(page, node, /^healthy$/);
  await sees(page, 'Nothing needs attention');
  await sees(page, 'There are no events yet');
  await page.locator('#appends output', { hasText: '0/s' }).waitFor();
  await look(page, 'overview-empty', true);
  await click(page, 'All consumers');
  await sees(page, 'no reader is connected');
  await look(page, 'consumers-empty');
}

// ages plays the node's messages itself, under a clock that stands still, so the machine's speed does not matter.
async function ages(node, path) {
  const page = await openPage(node, 'admin');
  await page.clock.install({ time: 0 });
  await page.clock.pauseAt(3_600_000);
  await page.addInitScript(() => {
    window.EventSource = class extends EventTarget {
      constructor() {
        super();
        window.source = this;
      }

      close() {}
    };
  });
  await page.goto(path);
  const answer = (age) => page.evaluate((age) => {
    const sample = { at: Date.now() - age, events: 0, read: 0, errors: {}, bounds: [1], appends: [0, 0] };
    for (const [kind, data] of [['age', `${age}`], ['sample', JSON.stringify(sample)], ['same', '']]) {
      window.source.dispatchEvent(new MessageEvent(kind, { data }));
    }
  }, age);
  const says = async (words) => {
    const shown = await page.locator('#state').textContent();
    assert.match(shown, words);
    const isGrey = await page.locator('.verdict, #content').last().evaluate((element) => {
      const style = getComputedStyle(element);
      return style.getPropertyValue('--good') === style.getPropertyValue('--dim');
    });
    assert.equal(isGrey, shown !== 'Live');
    if (path === './') assert.equal(await page.locator('.chart text', { hasText: 'now' }).count(), isGrey ? 0 : 4);
  };

  for (let n = 0; n < 10; n++) { // an idle store
    await answer(10);
    await page.clock.runFor(2000);
    await says(/^Live$/);
  }
  await page.clock.runFor(5000); // the node hangs
  await says(/^[67] s old$/);
  await page.clock.runFor(10_000);
  await answer(9000); // a busy node has needed so long for a load
  await says(/^9 s old$/);
  await answer(10);
  await says(/^Live$/);
  await page.locator('#freeze').dispatchEvent('click');
  await page.clock.runFor(150_000);
  await says(/^Frozen, 2 min old$/);
  await page.close();
}

async function busy(page) {
  await page.goto('./');
  for (const chart of ['appends', 'reads', 'errors', 'times']) {
    await page.locator(`#${chart} output`, { hasText: /^[\d.]*[1-9]/ }).waitFor();
    await page.locator(`#${chart} .line`).first().waitFor({ state: 'attached' });
  }
  await page.locator('#errors output', { hasText: 'WRONGVER' }).waitFor();
  await rowOf(page, 'stock-*').filter({ hasText: '7' }).waitFor();
  await page.locator('#appends svg').hover();
  await page.locator('#appends text', { hasText: 'UTC' }).waitFor();
  await page.mouse.move(0, 0);
  await look(page, 'overview-busy', true);
}

// picture waits until the charts are full, and takes the screenshot for docs/images.
async function picture(page) {
  await page.locator('#appends text', { hasText: /−(6[1-9]|[7-9]\d|1\d\d) s|min/ }).waitFor();
  await look(page, 'overview', true);
  await page.screenshot({ path: 'overview.png', fullPage: true });
}

async function park(db, group, reason) {
  const { events: [{ receipt }] } = await db.sendCommand(['EGREAD', group, 'worker', 'COUNT', '1', 'BLOCK', '60000']);
  await db.sendCommand(['EGFAIL', group, receipt, 'PARK', 'REASON', reason]);
}

// sameAtAllNodes also follows the link to the event that the stuck model lacks.
async function sameAtAllNodes(nodes, lacking) {
  for (const node of nodes) {
    const page = await openPage(node, 'admin');
    await page.goto('consumers');
    await page.locator('tbody tr').first().filter({ hasText: /sales.*stuck.*CustomerRenamed.*node 4/s }).waitFor();
    for (const text of [/billing.*1 parked/s, /shop-mail.*1 parked/s, /search.*node 2/s]) {
      await rowOf(page, text).waitFor();
    }
    assert.ok(await page.locator('tbody tr').count() <= 4); // no probe, and no page of the console
    await sees(page, 'a reader that is not connected');
    if (node === nodes[0]) await look(page, 'consumers');
    await click(page, 'CustomerRenamed');
    await page.locator('dd', { hasText: lacking }).first().waitFor();
    await page.close();
  }
  let code, text;
  do ({ code, text } = await status(nodes[1], '--wait', '2m')); while (/readers of .* are not known/.test(text));
  assert.match(text, new RegExp(`^stuck reader: user admin, name sales, at node 4; .* event ${lacking}$`, 'm'));
  assert.equal(code, 0);
}

async function asTenant(node, name) {
  const page = await openPage(node, 'shop');
  for (const path of ['./', 'consumers']) {
    await page.goto(path);
    await rowOf(page, /shop-mail.*1 parked/s).waitFor();
    await sees(page, 'see read models and other readers');
    if (path === './') await Promise.all([rowOf(page, '{shop}*').waitFor(), sees(page, 'your user')]);
    assert.doesNotMatch(await page.locator('main').textContent(), /sales|search|billing|invoice-|order-1\d|payment-/);
    await look(page, `${path.replace('./', 'overview')}-${name}`, true);
  }
  await page.close();
}

// replay pastes the commands of parked events into a shell.
async function replay(node, db) {
  const page = await openPage(node, 'admin', { permissions: ['clipboard-read', 'clipboard-write'] });
  for (const [group, place] of [[hostile[1], 0], ["it's $(exit 1) \r\u202e", 1]]) {
    await db.sendCommand(['EGROUP', 'CREATE', group, 'FROM', '0', 'PREFIX', 'invoice-']);
    await park(db, group, 'no such customer');
    await page.goto(`group?name=${encodeURIComponent(group)}`);
    await page.locator('summary', { hasText: 'Replay or discard' }).click();
    await page.getByRole('button', { name: 'Copy' }).nth(place).click();
    await sees(page, 'Copied');
    await isInert(page);
    await look(page, 'group-commands', true);
    const command = await page.evaluate(() => navigator.clipboard.readText());
    assert.match(command, place ? /^redis-cli [ -~]* DISCARD [ -~]*$/ : /^redis-cli [ -~]* REPLAY [ -~]*$/);
    paste(command, node);
    assert.equal((await db.sendCommand(['EGROUP', 'STATE', group])).parked, 0);
    await db.sendCommand(['EGROUP', 'DROP', group]);
  }
  await page.close();
}

async function broken(page, nodes) {
  nodes[5].kill('SIGKILL');
  await agree(page, nodes[0], /^degraded: 1 of 6 nodes down or unreachable: node 5 \(/);
  for (const text of [/Node 5 \(127.*unreachable/s, /sales.*stuck/s, /billing.*1 parked/s]) await rowOf(page, text).waitFor();
  await sees(page, 'The readers of node 5 are not known');
  await look(page, 'overview-broken', true);
  await asTenant(nodes[3], 'tenant-broken');

  for (const node of nodes.slice(1, 4)) node.kill('SIGKILL');
  await sees(page, 'The latest events are not known');
  await sees(page, 'The state of the groups is not known');
  await look(page, 'overview-outage', true);
  await click(page, 'All consumers');
  await sees(page, 'This list is incomplete');
  await look(page, 'consumers-outage');
  await click(page, 'Overview');
  await state(page, 'Live');
  nodes[0].kill('SIGSTOP');
  await state(page, / old$/);
  await look(page, 'overview-old');
  await sees(page, 'so this page may be out of date');
  await page.getByRole('heading', { name: 'is not known' }).waitFor();
  await look(page, 'overview-offline');
}

async function main() {
  const nodes = await startCluster(6, 'bucket.count = 8\nreplication.factor = 3\n');
  const db = await connect(nodes[0], 'checkout');
  const page = await openPage(nodes[0], 'admin');
  await empty(page, nodes[0]);
  for (const path of ['./', 'consumers']) await ages(nodes[0], path);

  for (const [group, stream] of [['billing', 'invoice-'], ['shop-mail', '{shop}']]) {
    await db.sendCommand(['EGROUP', 'CREATE', group, 'FROM', '0', 'PREFIX', stream]);
    await db.sendCommand(['EAPPEND', `${stream}77`, 'InvoiceIssued', 'PAYLOAD', '{"customer":1044}']);
    await park(db, group, 'no such customer: 1044');
  }
  const probe = await connect(nodes[0], 'sales:probe');
  const { position } = await probe.sendCommand(['EPREAD', '*', 'FROM', '0']);
  const { event_id: lacking } = await db.sendCommand(['EAPPEND', 'customer-1044', 'CustomerRenamed']);
  const reports = await connect(nodes[0], 'reports');
  const applications = [
    sell(db), await followEvents(nodes[2], 'search'), failOnEvents(nodes[4], 'sales', position),
    repeat(300, () => reports.sendCommand(['ESCAN', 'stock-tea-1', '-', '+', 'COUNT', '25'])),
  ];
  await busy(page);
  await sameAtAllNodes(nodes, lacking);
  await asTenant(nodes[3], 'tenant');
  await agree(page, nodes[0], /^healthy$/);
  if (checksLooks) await picture(page);
  await replay(nodes[0], db);
  await Promise.all([applications[0](), applications[1](), applications[3]()]);
  await broken(page, nodes);
}

run(main);
