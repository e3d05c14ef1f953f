// Keeps a page live, and adds keys and buttons to copy. All else but the charts works without scripts.
import { addSample, setOld } from './charts.js';

const [content, state, pause, trouble] = ['content', 'state', 'pause', 'trouble']
  .map((id) => document.getElementById(id));
const rowLinks = () => [...content.querySelectorAll('tbody tr')].flatMap((row) => row.querySelector('a') ?? []);

// A paced page is loaded every two seconds, also while the store is idle.
const FRESH_MAX = 5000;

let source = null;
let paused = false;
let pending = null;
let retry = 0;
let silence = 0;
let said = '';
let loadedAt = Date.now() - performance.now(); // when the node began its newest load
let shownAt = loadedAt; // the same for the load that the page shows

function span(ms) {
  const seconds = Math.floor(ms / 1000);
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7200 ? `${Math.floor(seconds / 60)} min` : `${Math.floor(seconds / 3600)} h`;
}

// Screen readers announce each change, so the same words are not written twice, and a growing age is silent.
function showState() {
  const age = Date.now() - shownAt;
  const isOld = 'paced' in state.dataset && said !== 'Ended' && age > FRESH_MAX;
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

// Nothing moves while somebody clicks, selects text, has opened a row, or walks through the rows by keyboard.
function update() {
  const selection = getSelection();
  const selecting = !selection.isCollapsed && content.contains(selection.anchorNode);
  if (pending && (selecting || content.querySelector(':focus-visible, :active, details[open]'))) return say('Held');
  if (pending) {
    const known = new Set(rowLinks().map((link) => link.href));
    const charts = content.querySelector('#charts');
    if (charts) pending.querySelector('#charts')?.replaceWith(charts);
    content.replaceChildren(...pending.childNodes);
    for (const link of rowLinks()) if (!known.has(link.href)) link.closest('tr').classList.add('new');
    pending = null;
  }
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
  pause.textContent = paused ? 'Resume' : 'Pause';
  if (paused || document.hidden) return say('Paused');
  source = new EventSource(location.href);
  awaitMessage();
  for (const kind of ['content', 'same', 'trouble']) source.addEventListener(kind, awaitMessage);
  source.addEventListener('content', ({ data }) => {
    pending = content.cloneNode();
    pending.innerHTML = data;
    if (pending.isEqualNode(content)) pending = null;
    update();
  });
  source.addEventListener('age', ({ data }) => { loadedAt = Date.now() - Number(data); });
  source.addEventListener('sample', ({ data }) => addSample(JSON.parse(data)));
  source.addEventListener('same', update);
  source.addEventListener('trouble', ({ data }) => say('Waiting', data));
  source.addEventListener('ended', ({ data }) => {
    source.close();
    document.removeEventListener('visibilitychange', connect);
    pause.hidden = true;
    content.replaceChildren();
    say('Ended', data);
  });
  source.addEventListener('error', () => {
    say('Offline', trouble.dataset.said || 'The connection is lost, so this page may be out of date.');
    // Browsers give up after an answer such as that of a node which is starting.
    if (source.readyState === EventSource.CLOSED) retry = setTimeout(connect, 10_000);
  });
}

if (pause) {
  pause.hidden = false;
  pause.addEventListener('click', () => {
    paused = !paused;
    connect();
  });
  document.addEventListener('visibilitychange', connect);
  setInterval(showState, 1000);
  connect();
}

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
  if (event.key === 'Escape') document.activeElement.blur();
  if (!keys.has(event.key) || event.ctrlKey || event.metaKey || event.altKey || event.target.matches('input')) return;
  event.preventDefault();
  keys.get(event.key)();
});
