// Draws the charts of the overview. The node sends counters, and only this page remembers them.
const WINDOW_MIN = 60_000;
const WINDOW_MAX = 15 * 60_000;
const GAP = 15_000; // after a longer pause, a line begins anew
// Other nodes report once a second, so the rate between two samples in a row would jump.
const SMOOTHED_OVER = 2;

let samples = []; // the last few, without a gap
let points = []; // { at, isFirst, and for each chart its values and a note }
let pointer = null; // the share of a chart's width at which the pointer is
let isOld = false; // the last sample is not of now

const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });
const amount = (n) => compact.format(n < 10 ? Math.round(n * 100) / 100 : n);
const rate = (n) => `${amount(n)}/s`;
const clock = (at) => `${new Date(at).toISOString().slice(11, 19)} UTC`;
const time = (seconds) => (seconds < 1 ? `${amount(seconds * 1000)} ms` : `${amount(seconds)} s`);

const charts = {
  appends: { value: rate, axis: amount, least: 1 },
  reads: { value: rate, axis: amount, least: 1 },
  errors: { value: rate, axis: amount, least: 1 },
  times: { value: time, axis: time, least: 0.001 },
};

// quantile interpolates within a bucket of the histogram, as Prometheus does.
function quantile(share, bounds, counts) {
  const rank = share * counts.at(-1);
  const i = counts.findIndex((count) => count >= rank);
  if (i === bounds.length) return bounds.at(-1);
  const [lower, below] = i ? [bounds[i - 1], counts[i - 1]] : [0, 0];
  return lower + (bounds[i] - lower) * (rank - below) / (counts[i] - below);
}

function pointBetween(from, to) {
  const perSecond = (count) => Math.max(0, count) * 1000 / (to.at - from.at);
  const errors = Object.entries(to.errors).map(([code, count]) => [code, count - (from.errors[code] ?? 0)])
    .filter(([, count]) => count > 0).sort((a, b) => b[1] - a[1]);
  const counts = to.appends.map((count, i) => count - from.appends[i]);
  const times = counts.at(-1) > 0 ? [0.5, 0.99].map((share) => quantile(share, to.bounds, counts)) : [];
  return {
    at: to.at,
    appends: { values: [perSecond(to.events - from.events)] },
    reads: { values: [perSecond(to.read - from.read)] },
    errors: {
      values: [perSecond(errors.reduce((sum, [, count]) => sum + count, 0))],
      note: errors.map(([code]) => code).join(', '),
    },
    times: { values: times, note: times.length ? `median; 99%: ${time(times[1])}` : 'no appends' },
  };
}

export function addSample(sample) {
  const last = samples.at(-1);
  const hasRestarted = last && sample.appends.at(-1) < last.appends.at(-1);
  if (last && (sample.at <= last.at || sample.at - last.at > GAP || hasRestarted)) samples = [];
  if (samples.length) points.push({ ...pointBetween(samples[0], sample), isFirst: samples.length === 1 });
  samples = [...samples, sample].slice(-SMOOTHED_OVER);
  points = points.filter(({ at }) => at <= sample.at && sample.at - at <= WINDOW_MAX);
  draw();
}

export function setOld(isOldNow) {
  if (isOld === isOldNow) return;
  isOld = isOldNow;
  draw();
}

function element(tag, attributes, text = '') {
  const made = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  made.textContent = text;
  return made;
}

// roundUp returns a top for an axis whose half is a round number, too.
function roundUp(n) {
  const power = 10 ** Math.floor(Math.log10(n));
  return [1, 2, 3, 4, 6, 8, 10].find((digit) => digit * power >= n) * power;
}

// runsOf splits a series where it has a gap.
function runsOf(id, series) {
  const runs = [[]];
  for (const point of points) {
    const value = point[id].values[series];
    if (point.isFirst || value === undefined) runs.push([]);
    if (value !== undefined) runs.at(-1).push([point.at, value]);
  }
  return runs.filter((run) => run.length);
}

function drawChart(id, { value, axis, least }) {
  const figure = document.getElementById(id);
  const svg = figure.querySelector('svg');
  const now = samples.at(-1).at;
  const span = Math.max(WINDOW_MIN, now - (points[0]?.at ?? now));
  const top = roundUp(Math.max(least, ...points.flatMap((point) => point[id].values)));
  const left = 6.5 * Math.max(axis(top).length, axis(top / 2).length) + 6;
  const [right, roof, floor] = [svg.clientWidth - 3, 10, svg.clientHeight - 16];
  const x = (at) => right - (right - left) * (now - at) / span;
  const y = (n) => floor - (floor - roof) * n / top;

  const parts = [0, top / 2, top].flatMap((n) => [
    element('path', { class: 'grid', d: `M${left} ${y(n)}H${right}` }),
    element('text', { x: left - 5, y: y(n) + 4, 'text-anchor': 'end' }, n ? axis(n) : '0'),
  ]);
  const ago = span < 120_000 ? `${Math.round(span / 1000)} s` : `${Math.round(span / 60_000)} min`;
  parts.push(element('text', { x: left, y: floor + 14 }, `−${ago}`));
  for (const series of [0, 1]) {
    for (const run of runsOf(id, series)) {
      const d = `M${run.map(([at, n]) => `${x(at)} ${y(n)}`).join('L')}h0`;
      if (!series) parts.push(element('path', { class: 'area', d: `${d}V${floor}H${x(run[0][0])}Z` }));
      parts.push(element('path', { class: series ? 'line second' : 'line', d }));
    }
  }

  let shown = points.at(-1);
  let label = isOld ? clock(now) : 'now';
  if (shown && pointer !== null) {
    const distance = (point) => Math.abs(x(point.at) - pointer * svg.clientWidth);
    shown = points.reduce((a, b) => (distance(b) < distance(a) ? b : a));
    label = clock(shown.at);
    parts.push(element('path', { class: 'cursor', d: `M${x(shown.at)} ${roof}V${floor}` }));
  }
  parts.push(element('text', { x: right, y: floor + 14, 'text-anchor': 'end' }, label));
  for (const n of shown?.[id].values.slice(0, 1) ?? []) {
    parts.push(element('circle', { class: 'dot', cx: x(shown.at), cy: y(n), r: 2.5 }));
  }
  svg.replaceChildren(...parts);
  if (!shown) return;
  const { values, note = '' } = shown[id];
  const output = figure.querySelector('output');
  output.firstChild.textContent = values.length ? value(values[0]) : '–';
  output.lastChild.textContent = note;
}

function draw() {
  if (!samples.length || !document.getElementById('charts')) return;
  for (const [id, chart] of Object.entries(charts)) drawChart(id, chart);
}

document.addEventListener('pointermove', (event) => {
  const box = event.target.closest?.('.chart')?.querySelector('svg').getBoundingClientRect();
  const was = pointer;
  pointer = box ? (event.clientX - box.left) / box.width : null;
  if (pointer !== was) draw();
});
addEventListener('resize', draw);
