// Keeps a page live, and adds keys and buttons to copy. All else but the charts works without scripts.
import { addSample, setOld } from './charts.js';
import { patchChildren } from './patch.js';

const [content, state, freeze, trouble, held] = ['content', 'state', 'freeze', 'trouble', 'held']
  .map((id) => document.getElementById(id));
const rowLinks = () => [...content.querySelectorAll('tbody tr')].flatMap((row) => row.querySelector('a') ?? []);

// The node loads a page every two seconds, also while the store is idle, unless it says that the page rests longer.
const FRESH_MAX = 5000;
const RETRY_EVERY = 3000;

let source = null;
let frozen = false;
let pending = null; // the newest content, until the page shows all of it
let rest = 0;
let retry = 0;
let silence = 0;
let said = '';
let loadedAt = Date.now() - performance.now(); // when the node began its newest load
let shownAt = loadedAt; // the same for the newest load that has succeeded

function span(ms) {
  const seconds = Math.floor(ms / 1000);
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7200 ? `${Math.floor(seconds / 60)} min` : `${Math.floor(seconds / 3600)} h`;
}

// Screen readers announce each change, so the same words are not written twice, and a growing age is silent.
function showState() {
  const age = Date.now() - shownAt;
  const isOld = said !== 'Ended' && age > FRESH_MAX + rest;
  const words = isOld ? [said !== 'Live' && said, `${span(age)} old`].filter(Boolean).join(', ') : said;
  if (state.textContent !== words) {
    state.ariaLive = isOld && state.classList.contains('old') ? 'off' : 'polite';
    state.textContent = words;
  }
  state.classList.toggle('live', words === 'Live');
  for (const element of [state, content]) element.classList.toggle('old', isOld);
  setOld(isOld);
}

function say(word, html = '') {
  said = word;
  if (trouble.dataset.said !== html) trouble.innerHTML = trouble.dataset.said = html;
  showState();
}

// New events would push a row away while somebody clicks it, selects its text, or walks through the rows by keyboard.
function isInUse(list) {
  const selection = getSelection();
  return list.querySelector(':focus-visible, :active') || !selection.isCollapsed && list.contains(selection.anchorNode);
}

// Only such a list of events ever stands still. All else on the page is always current.
function showPending() {
  if (!pending) return;
  const focused = document.activeElement;
  let isHeld = false;
  patchChildren(content, pending, (shown, next) => {
    if (!shown.matches('.moving') || !isInUse(shown)) return shown.id === 'charts';
    isHeld ||= shown.textContent !== next.textContent;
    return true;
  });
  if (focused !== document.activeElement) focused.focus({ preventScroll: true }); // its row has moved
  const words = isHeld ? 'This list stands still while you use it. Press Escape to see its new events.' : '';
  if (held.textContent !== words) held.textContent = words;
  if (!isHeld) pending = null;
}

function update() {
  showPending();
  shownAt = loadedAt;
  say('Live');
}

// A node sends something every 20 seconds at the latest. One that hangs, or is cut off, does not close the connection.
function awaitMessage() {
  clearTimeout(silence);
  silence = setTimeout(() => {
    if (source.readyState === EventSource.CLOSED) return;
    say('Offline', 'The node does not answer, so this page may be out of date.');
  }, 30_000);
}

// Hidden tabs let go of their connections, since a browser opens only six to a server.
function connect() {
  source?.close();
  clearTimeout(retry);
  freeze.textContent = frozen ? 'Unfreeze' : 'Freeze page';
  if (frozen || document.hidden) return say('Frozen');
  source = new EventSource(location.href);
  awaitMessage();
  for (const kind of ['content', 'same', 'trouble']) source.addEventListener(kind, awaitMessage);
  source.addEventListener('content', ({ data }) => {
    pending = content.cloneNode();
    pending.innerHTML = data;
    update();
  });
  source.addEventListener('age', ({ data }) => { loadedAt = Date.now() - Number(data); });
  source.addEventListener('rest', ({ data }) => { rest = Number(data); });
  source.addEventListener('sample', ({ data }) => addSample(JSON.parse(data)));
  source.addEventListener('same', update);
  source.addEventListener('trouble', ({ data }) => say('Waiting', data));
  source.addEventListener('ended', ({ data }) => {
    source.close();
    document.removeEventListener('visibilitychange', connect);
    freeze.hidden = true;
    pending = null;
    held.textContent = '';
    content.replaceChildren();
    say('Ended', data);
  });
  source.addEventListener('error', () => {
    say('Offline', trouble.dataset.said || 'The connection is lost, so this page may be out of date.');
    // Browsers give up after an answer such as that of a node which is starting.
    if (source.readyState === EventSource.CLOSED) retry = setTimeout(connect, 10_000);
  });
}

if (freeze) {
  freeze.hidden = false;
  freeze.addEventListener('click', () => {
    frozen = !frozen;
    connect();
  });
  document.addEventListener('visibilitychange', connect);
  setInterval(showState, 1000);
  connect();
}

// A page that the node could not load comes back by itself.
async function reloadOnceAvailable() {
  const probe = { method: 'HEAD', headers: { Accept: 'text/html' } };
  const answer = document.hidden ? null : await fetch(location.href, probe).catch(() => null);
  if (answer && answer.status < 500) location.reload();
  else setTimeout(() => void reloadOnceAvailable(), RETRY_EVERY);
}

if (document.getElementById('retry')) setTimeout(() => void reloadOnceAvailable(), RETRY_EVERY);

// Without TLS, browsers offer no clipboard, but they still copy a selection.
async function copy(button) {
  const command = button.parentElement.querySelector('code');
  getSelection().selectAllChildren(command);
  const isCopied = await navigator.clipboard?.writeText(command.textContent).then(() => true, () => false)
    || document.execCommand('copy');
  if (!isCopied) return; // the command stays selected
  getSelection().removeAllRanges();
  button.textContent = 'Copied';
  setTimeout(() => { button.textContent = 'Copy'; }, 2000);
}

document.documentElement.classList.add('scripted');
content.addEventListener('click', ({ target }) => target.matches('.command button') && copy(target));

function step(by) {
  const links = rowLinks();
  links[Math.max(0, links.findIndex((link) => link.closest('tr').matches(':focus-within')) + by)]?.focus();
}

const keys = new Map([
  ['/', () => document.querySelector('input:not([type=hidden])')?.focus()],
  ['j', () => step(1)],
  ['k', () => step(-1)],
  ['n', () => document.querySelector('a[rel=next]')?.click()],
  ['p', () => document.querySelector('a[rel=prev]')?.click()],
]);

document.addEventListener('keydown', (event) => {
  if (event.key === 'Escape') {
    document.activeElement.blur();
    getSelection().removeAllRanges();
    showPending();
  }
  if (!keys.has(event.key) || event.ctrlKey || event.metaKey || event.altKey || event.target.matches('input')) return;
  event.preventDefault();
  keys.get(event.key)();
});
