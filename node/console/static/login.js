// Logs in and out. The browser keeps the password as it does for its own dialog, where no script can read it.
const [form, username, password, refusal, logout] = ['login', 'username', 'password', 'refusal', 'logout']
  .map((id) => document.getElementById(id));
const tabs = new BroadcastChannel('sierradb-logout');
const addressOf = (path) => new URL(`../${path}`, import.meta.url);

// Only XMLHttpRequest takes a name and a password. The browser keeps them if the node accepts them, and drops those
// that it has if the node refuses. The status is 0 if the node does not answer.
function authenticate(path, name, secret) {
  return new Promise((resolve) => {
    const request = new XMLHttpRequest();
    request.open('GET', addressOf(path), true, encodeURIComponent(name), encodeURIComponent(secret));
    request.timeout = 10_000;
    request.addEventListener('loadend', () => resolve(request));
    request.send();
  });
}

const dropPassword = () => authenticate('logout', 'nobody', 'none');

// With this header, the node's refusal opens no dialog.
async function statusOfLogin() {
  const answer = await fetch(addressOf('login?check'), { headers: { Accept: 'text/html' } }).catch(() => null);
  return answer?.status ?? 0;
}

async function logIn() {
  refusal.textContent = '';
  await dropPassword();
  const name = username.value.trim() || 'default';
  const { status, responseText } = await authenticate('login?check', name, password.value);
  if (status === 204 && await statusOfLogin() === 204) return location.reload();
  if (status === 204) return location.assign(addressOf('login?dialog')); // this browser has not kept the password
  const known = { 0: 'The node does not answer. Try again.', 401: 'The name or the password is wrong.' };
  refusal.textContent = known[status] ?? responseText;
  password.select();
}

async function logOut() {
  await dropPassword();
  if (await statusOfLogin() !== 401) {
    document.getElementById('notice').textContent = 'You are still logged in. Try again, or close the browser.';
    return;
  }
  tabs.postMessage('');
  location.replace(addressOf('login'));
}

form?.addEventListener('submit', (event) => {
  event.preventDefault();
  void logIn();
});
if (form && 'refused' in form.dataset) void dropPassword(); // or the node would log a wrong password for each page

if (logout) {
  logout.addEventListener('click', () => void logOut());
  // Other tabs, and pages that the button Back restores, must not keep showing data.
  tabs.addEventListener('message', () => location.reload());
  addEventListener('pageshow', ({ persisted }) => persisted && location.reload());
}
