// What the browser tests share. They run in a folder that has the server.
const assert = require('node:assert/strict');
const { spawn, execFile } = require('node:child_process');
const { createHash, randomUUID } = require('node:crypto');
const events = require('node:events');
const fs = require('node:fs');
const net = require('node:net');
const axe = require('axe-core');
const { chromium } = require('playwright-core');
const { createClient } = require('redis');

const PATIENCE = 120_000; // of each wait, for a busy machine
const dir = fs.mkdtempSync('cluster-');
const password = randomUUID();
const started = [];
const faults = [];
let browser;
process.on('exit', () => {
  for (const node of started) node.kill('SIGKILL');
  fs.rmSync(dir, { recursive: true, maxRetries: 10 });
});

const hostile = [
  '<script>alert(1)</script>', '"><img src=x onerror=alert(1)>', 'invoice-\u202egpj.exe', 'a\rid: 0\n\ndata: b', '..',
  ' ', 'a/../b?c=d&e#f%2F+;', 'שלום-12', 'W'.repeat(255), `z${'\u0301'.repeat(100)}`, '{{.}}',
];

function writeUsers(rightsOfApp) {
  const hash = createHash('sha256').update(password).digest('hex');
  const rights = { admin: 'read=* write=* admin=yes', app: rightsOfApp, shop: 'read={shop}*,rates' };
  fs.writeFileSync(`${dir}/users`, Object.entries(rights).map(([name, its]) => `${name} #${hash} ${its}\n`).join(''));
}

// status returns the exit code and the output of the tool.
function status(node, ...flags) {
  const words = ['status', node.address, '--user', 'admin', '--password-file', `${dir}/secret`, ...flags];
  return new Promise((resolve) => {
    execFile('./sierradb', words, (error, stdout, stderr) => resolve({ code: error?.code ?? 0, text: stdout + stderr }));
  });
}

// startCluster starts some nodes, and returns the processes, each with its address.
async function startCluster(count, settings = '') {
  // Each node gets two ports. One that chose its own could take a port that is meant for another node.
  const probes = Array.from({ length: 2 * count }, () => net.createServer().listen(0, '127.0.0.1'));
  await Promise.all(probes.map((probe) => events.once(probe, 'listening')));
  const addresses = probes.map((probe) => `127.0.0.1:${probe.address().port}`);
  await Promise.all(probes.map((probe) => events.once(probe.close(), 'close')));
  writeUsers('read=order-*');
  const home = fs.mkdtempSync(`${dir}/nodes-`);
  fs.writeFileSync(`${dir}/secret`, password, { mode: 0o600 });
  fs.writeFileSync(`${home}/config.toml`, `cluster.name = "production-${randomUUID().slice(0, 6)}"\n${settings}`);
  const nodes = Array.from({ length: count }, (_, i) => {
    const flags = `--config ${home}/config.toml --dir ${home}/${i} --node-index ${i} --node-count ${count}
      --users ${dir}/users --secret-file ${dir}/secret --client-address ${addresses[i]}
      --cluster-address ${addresses[count + i]}`;
    const node = spawn('./sierradb', flags.split(/\s+/), { stdio: [0, 1, fs.openSync(`node${i}.log`, 'w')] });
    return Object.assign(node, { address: addresses[i] });
  });
  started.push(...nodes);
  const { code, text } = await status(nodes[0], '--wait', '3m');
  assert.equal(code, 0, text);
  return nodes;
}

function connect(node, name) {
  const url = `redis://admin:${password}@${node.address}`;
  const db = createClient({ url, RESP: 3, name, socket: { reconnectStrategy: false } });
  return db.on('error', () => {}).connect(); // its commands fail, too
}

async function openPage(node, username, options) {
  const args = ['--disable-gpu', '--disable-quic', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'];
  browser ??= await chromium.launch({ executablePath: process.env.CHROMIUM, args });
  const httpCredentials = { username, password };
  const page = await browser.newPage({ baseURL: `http://${node.address}`, httpCredentials, ...options });
  page.setDefaultTimeout(PATIENCE);
  page.on('pageerror', (error) => faults.push(error.message));
  page.on('dialog', () => assert.fail('the data of an event ran as a script'));
  page.on('console', (line) => /Content Security/.test(line.text()) && faults.push(line.text()));
  return page;
}

// look checks a page as it is on a desk by day and on a phone by night.
async function look(page, name, fullPage = false) {
  await page.waitForLoadState();
  await page.evaluate(axe.source);
  for (const [colorScheme, width] of [['dark', 360], ['light', 1280]]) {
    await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
    await page.setViewportSize({ width, height: 720 });
    await page.screenshot({ path: `${name}-${colorScheme}.png`, caret: 'initial', fullPage });
    const { violations } = await page.evaluate('axe.run({ preload: false })');
    faults.push(...violations.map((v) => `${name}, ${colorScheme}: ${v.id}: ${v.nodes[0].html}`));
    if (await page.evaluate('document.documentElement.scrollWidth') > width) faults.push(`${name}: too wide`);
    const isLive = await page.locator('#state.live').count();
    if (isLive && (await page.locator('header').boundingBox()).height > (width < 800 ? 80 : 60)) faults.push(`${name}: the header wraps`);
  }
}

const sees = (page, text) => page.getByText(text).first().waitFor();
const state = (page, word) => page.locator('#state', { hasText: word }).waitFor();
const loads = (page, act) => Promise.all([page.waitForEvent('load'), act()]);
const click = (page, name) => loads(page, () => page.getByRole('link', { name }).first().click());
const press = (page, key) => loads(page, () => page.keyboard.press(key));

async function isInert(page) {
  assert.equal(await page.locator('main :is(script, img)').count(), 0);
  assert.doesNotMatch(await page.locator('html').textContent(), /[\u202e\r\ufffd]/);
}

function run(main) {
  main().then(async () => {
    await browser.close();
    assert.deepEqual(faults, []);
    process.exit(0);
  }).catch((error) => {
    console.error(error, faults);
    process.exit(1);
  });
}

module.exports = {
  click, connect, hostile, isInert, loads, look, openPage, password, press, run, sees, startCluster, state, status,
  writeUsers,
};
