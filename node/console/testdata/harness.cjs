// What the browser tests share. They run in a folder that has the server. $ROUTE says how the browser reaches a node:
// "direct", "tls", or "proxy" for a reverse proxy that serves the console below a path.
const assert = require('node:assert/strict');
const { spawn, execFile, execFileSync, execSync } = require('node:child_process');
const { createHash, randomUUID } = require('node:crypto');
const events = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const net = require('node:net');
const path = require('node:path');
const axe = require('axe-core');
const { chromium } = require('playwright-core');
const { createClient } = require('redis');

const PATIENCE = Number(process.env.PATIENCE_MS ?? 120_000); // of each wait, for a busy machine
const route = process.env.ROUTE ?? 'direct';
// The pages look the same on all routes, so one route is enough for the slow checks of that, and for the screenshots.
const checksLooks = route === 'direct';
const dir = fs.mkdtempSync('cluster-');
const password = `${randomUUID()}:%41@é/ #?+\\=`; // with signs that addresses treat specially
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

function writeUsers(rightsOfApp, passwordOfApp = password) {
  const line = (name, its, rights) => `${name} #${createHash('sha256').update(its).digest('hex')} ${rights}\n`;
  fs.writeFileSync(`${dir}/users`, [
    line('admin', password, 'read=* write=* admin=yes'), line('app', passwordOfApp, rightsOfApp),
    line('shop', password, 'read={shop}*,rates'), line('desk', password, 'read=* inspect=*'),
  ].join(''));
}

// tlsSettings makes a certificate. Clients on the node's machine may still connect without TLS.
function tlsSettings() {
  const words = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=127.0.0.1
    -addext subjectAltName=IP:127.0.0.1 -keyout ${dir}/node.key -out ${dir}/node.crt`;
  execFileSync('openssl', words.split(/\s+/), { stdio: 'ignore' });
  const folder = fs.realpathSync(dir);
  return `tls.cert = "${folder}/node.crt"\ntls.key = "${folder}/node.key"\n`;
}

// listen starts a web server on a port of its own, and returns its address.
async function listen(handler) {
  const server = http.createServer(handler).listen(0, '127.0.0.1');
  await events.once(server, 'listening');
  return `http://127.0.0.1:${server.address().port}`;
}

// consoleOf returns the address at which the browser opens the console of a node.
async function consoleOf(address) {
  if (route !== 'proxy') return `${route === 'tls' ? 'https' : 'http'}://${address}/`;
  const prefix = '/tools/sierradb';
  const proxy = await listen((request, response) => {
    if (!request.url.startsWith(`${prefix}/`)) {
      if (request.url !== '/favicon.ico') faults.push(`the browser has left the proxy's path: ${request.url}`);
      return response.writeHead(404).end();
    }
    const options = { method: request.method, headers: { ...request.headers, 'x-forwarded-for': '192.0.2.1' } };
    const forwarded = http.request(`http://${address}${request.url.slice(prefix.length)}`, options, (answer) => {
      answer.on('error', () => response.destroy()).pipe(response.writeHead(answer.statusCode, answer.headers));
    });
    forwarded.on('error', () => (response.headersSent ? response.destroy() : response.writeHead(502).end())).end();
    response.on('close', () => forwarded.destroy());
  });
  return `${proxy}${prefix}/`;
}

// paste runs a command of a page in a shell, with what the manual says to add or replace. redis-cli takes the password
// from the environment.
function paste(command, node) {
  const [host, port] = node.address.split(':');
  const line = command.replace(' --askpass', '').replace('-h HOST -p 9090', `-h ${host} -p ${port}`)
    .replace('--tls', `--tls --cacert ${dir}/node.crt`);
  execSync(line.replace('redis-cli', 'redis-cli -e'), { env: { ...process.env, REDISCLI_AUTH: password } });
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
  if (route === 'tls') fs.appendFileSync(`${home}/config.toml`, tlsSettings());
  const nodes = Array.from({ length: count }, (_, i) => {
    const flags = `--config ${home}/config.toml --dir ${home}/${i} --node-index ${i} --node-count ${count}
      --users ${dir}/users --secret-file ${dir}/secret --client-address ${addresses[i]}
      --cluster-address ${addresses[count + i]}`;
    const log = fs.openSync(`${path.parse(process.argv[1]).name}-${route}-node${i}.log`, 'w');
    const node = spawn('./sierradb', flags.split(/\s+/), { stdio: [0, 1, log] });
    return Object.assign(node, { address: addresses[i] });
  });
  started.push(...nodes);
  for (const node of nodes) node.console = await consoleOf(node.address);
  const { code, text } = await status(nodes[0], '--wait', '3m');
  assert.equal(code, 0, text);
  return nodes;
}

function connect(node, name) {
  const url = `redis://${node.address}`;
  const db = createClient({ url, username: 'admin', password, RESP: 3, name, socket: { reconnectStrategy: false } });
  return db.on('error', () => {}).connect(); // its commands fail, too
}

async function submitLogin(page, username, secret = password) {
  await page.getByLabel('User name').fill(username);
  await page.getByLabel('Password').fill(secret);
  await page.keyboard.press('Enter');
}

// openPage returns a page in a browser of its own, in which a user has logged in unless username is null.
async function openPage(node, username, options) {
  const args = ['--disable-gpu', '--disable-quic', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'];
  browser ??= await chromium.launch({ executablePath: process.env.CHROMIUM, args });
  const context = await browser.newContext({ baseURL: node.console, ignoreHTTPSErrors: true, ...options });
  const page = await context.newPage();
  page.setDefaultTimeout(PATIENCE);
  page.on('pageerror', (error) => faults.push(error.message));
  page.on('dialog', () => assert.fail('the data of an event ran as a script'));
  page.on('console', (line) => /Content Security/.test(line.text()) && faults.push(line.text()));
  if (username !== null) {
    await page.goto('nothing'); // a page that reads nothing from the store
    await loads(page, () => submitLogin(page, username));
  }
  return page;
}

// look checks a page as it is on a desk by day and on a phone by night.
async function look(page, name, fullPage = false) {
  await page.waitForLoadState();
  if (!checksLooks) return;
  await page.evaluate(axe.source);
  for (const [colorScheme, width] of [['dark', 320], ['light', 1280]]) {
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
  checksLooks, click, connect, hostile, isInert, listen, loads, look, openPage, password, paste, press, run, sees,
  startCluster, state, status, submitLogin, writeUsers,
};
