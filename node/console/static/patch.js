// Changes a page into its next version. What has not changed stays in place, and so keeps its focus, its selection, and
// whether it is open.

// Only the browser sets these.
const ownAttributes = ['open', 'data-new'];

// Elements with the same key stand for the same thing in both versions. A row is known by its first link.
function keyOf(element) {
  const subject = element.matches('tr') ? element.querySelector('a, th, td') : element;
  const name = subject?.getAttribute('href') ?? (element.matches('tr') ? subject?.textContent : element.ariaLabel);
  return `${element.tagName} ${element.id || element.className} ${name}`;
}

function patchAttributes(shown, next) {
  for (const { name } of [...shown.attributes]) {
    if (!next.hasAttribute(name) && !ownAttributes.includes(name)) shown.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) {
    if (shown.getAttribute(name) !== value) shown.setAttribute(name, value);
  }
}

// patchChildren leaves alone each element of which isKept says so. It does not change next.
export function patchChildren(shown, next, isKept) {
  const unused = new Map();
  for (const child of shown.children) {
    const key = keyOf(child);
    unused.set(key, [...unused.get(key) ?? [], child]);
  }
  const wanted = [...next.childNodes].map((node) => {
    const match = node instanceof Element && unused.get(keyOf(node))?.shift();
    if (!match) {
      const fresh = node.cloneNode(true);
      if (fresh instanceof HTMLTableRowElement) fresh.toggleAttribute('data-new');
      return fresh;
    }
    if (!match.isEqualNode(node) && !isKept(match, node)) {
      patchAttributes(match, node);
      patchChildren(match, node, isKept);
    }
    return match;
  });
  for (const child of [...shown.childNodes]) if (!wanted.includes(child)) child.remove();
  for (const [i, node] of wanted.entries()) {
    if (shown.childNodes[i] !== node) shown.insertBefore(node, shown.childNodes[i] ?? null);
  }
}
