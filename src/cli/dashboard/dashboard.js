'use strict';
// Keeps the page up to date, applies the filter, shows times in the reader's time zone, and draws the failover timeline.
// Text stays text, because the server has escaped it and this script only assigns to textContent.
(() => {
  const EVERY_MS = 2000;
  const TYPING_MS = 200;
  const zones = new Intl.DateTimeFormat(undefined, {timeZoneName: 'short'});
  const element = (id) => document.getElementById(id);
  const two = (n) => String(n).padStart(2, '0');
  const moment = (ms) => {
    const t = new Date(ms);
    if (Number.isNaN(t.getTime())) return '-';
    const zone = zones.formatToParts(t).find((part) => part.type === 'timeZoneName').value;
    return `${t.getFullYear()}-${two(t.getMonth() + 1)}-${two(t.getDate())} ` +
        `${two(t.getHours())}:${two(t.getMinutes())}:${two(t.getSeconds())} ${zone}`;
  };

  const shape = (name, attributes, text) => {
    const made = document.createElementNS('http://www.w3.org/2000/svg', name);
    for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, value);
    if (text !== undefined) made.textContent = text;
    return made;
  };

  // From the table of the timeline: a row for each package and host, a bar for each time it was active.
  const drawChart = (page) => {
    const section = page.getElementById('timeline');
    if (!section) return;
    const now = Number(page.querySelector('#age [data-ms]').dataset.ms);
    const rows = new Map();
    let begin = now, end = now;
    for (const {cells: [one, host, from, to, how]} of section.querySelector('tbody').rows) {
      if (!from.dataset.ms) continue;
      const name = `${one.textContent} ${host.textContent}`;
      const hold = {from: Number(from.dataset.ms), to: Number(to.dataset.ms || 0), how: how.textContent};
      begin = Math.min(begin, hold.from);
      end = Math.max(end, hold.to, begin + 1);
      rows.set(name, [...(rows.get(name) || []), hold]);
    }
    if (rows.size === 0) return;
    const width = Math.max(document.querySelector('main').clientWidth - 32, 300), left = Math.min(170, width / 3), height = 26;
    const x = (ms) => left + (width - left - 10) * (ms - begin) / (end - begin);
    const chart = shape('svg', {viewBox: `0 0 ${width} ${height * rows.size + 20}`, role: 'img'});
    chart.append(shape('title', {}, 'When each host was active; the table below shows the same data'));
    [...rows.keys()].sort().forEach((name, at) => {
      const top = at * height;
      chart.append(
          shape('text', {x: 0, y: top + 17}, name.slice(0, Math.floor(left / 6.5))),
          shape('line', {x1: left, x2: width - 10, y1: top + height - 2, y2: top + height - 2}));
      for (const {from, to, how} of rows.get(name)) {
        const until = to || (how === 'holding' ? end : from);
        const bad = !['holding', 'released'].includes(how);
        const bar = shape('rect', {
          x: x(from),
          y: top + 4,
          height: height - 10,
          width: Math.max(x(until) - x(from), 2),
          class: bad ? 'bad' : ''
        });
        bar.append(shape('title', {}, `${name}: ${moment(from)} to ${to ? moment(to) : 'now'}, ${how}`));
        chart.append(bar);
        if (bad)
          chart.append(shape('text', {x: Math.min(x(until), width - 12), y: top + 17, class: 'end'}, '\u2716'));
      }
    });
    const foot = height * rows.size + 14;
    chart.append(
        shape('text', {x: left, y: foot, class: 'soft'}, moment(begin)),
        shape('text', {x: width - 10, y: foot, class: 'soft', 'text-anchor': 'end'}, 'now'));
    section.querySelector('table').before(chart);
  };

  // The open sections are stored for this tab, so that they survive a reload or a filter that hides them.
  let opened = new Set();
  try {
    opened = new Set(JSON.parse(sessionStorage.getItem('opened')));
  } catch (error) {
    // Storage is disabled, so all sections start closed.
  }
  document.addEventListener('toggle', ({target}) => {
    opened[target.open ? 'add' : 'delete'](target.id);
    try {
      sessionStorage.setItem('opened', JSON.stringify([...opened]));
    } catch (error) {
      // Storage is disabled, so the sections stay open only until a reload.
    }
  }, true);

  const prepare = (page) => {
    for (const cell of page.querySelectorAll('[data-ms]')) cell.textContent = moment(Number(cell.dataset.ms));
    for (const fold of page.querySelectorAll('details')) {
      fold.open = (page === document ? null : element(fold.id))?.open ?? opened.has(fold.id);
    }
    drawChart(page);
  };

  // Changes only the nodes that differ, which preserves the focus, the selection and the scroll position.
  const update = (shown, fresh) => {
    if (shown.isEqualNode(fresh)) return;
    if (shown.nodeType !== Node.ELEMENT_NODE) {
      shown.nodeValue = fresh.nodeValue;
      return;
    }
    const chosen = shown.value;
    for (const name of shown.getAttributeNames()) if (!fresh.hasAttribute(name)) shown.removeAttribute(name);
    for (const {name, value} of fresh.attributes) if (shown.getAttribute(name) !== value) shown.setAttribute(name, value);
    const unused = [...shown.childNodes];
    // The line breaks between sections are dropped, because matching them up would move the sections.
    const children = [...fresh.childNodes].filter((child) => child.nodeValue !== '\n').map((child) => {
      const at = unused.findIndex((old) => old.nodeName === child.nodeName && old.id === child.id);
      if (at < 0) return child;
      update(unused[at], child);
      return unused.splice(at, 1)[0];
    });
    for (const old of unused) old.remove();
    children.forEach((child, at) => {
      if (shown.childNodes[at] !== child) shown.insertBefore(child, shown.childNodes[at] ?? null);
    });
    if (shown.nodeName === 'SELECT' && chosen) shown.value = chosen;
  };

  let answered = Date.now(), timer, latest = 0;
  const refresh = async () => {
    if (document.hidden) return;
    const request = latest;
    try {
      const answer = await fetch(location.origin + location.pathname + location.search,
          {cache: 'no-store', signal: AbortSignal.timeout(8000)});
      if (!answer.ok) throw new Error(`status ${answer.status}`);
      // The head is skipped, because its style sheet has a new nonce, which the browser would report as an error.
      const html = await answer.text();
      const page = new DOMParser().parseFromString(html.slice(html.indexOf('<body')), 'text/html');
      if (request !== latest) return;
      prepare(page);
      for (const part of ['#state', 'main']) update(document.querySelector(part), page.querySelector(part));
      answered = Date.now();
    } catch (error) {
      if (request !== latest) return;
      element('age').textContent =
          `Out of date: the dashboard has not responded for ${Math.round((Date.now() - answered) / 1000)} s.`;
      element('age').className = 'old';
    }
    refreshAfter(EVERY_MS);
  };

  // Supersedes any request that is under way, because its filter may be outdated.
  const refreshAfter = (ms) => {
    latest += 1;
    clearTimeout(timer);
    timer = setTimeout(refresh, ms);
  };

  element('filter').addEventListener('input', ({target}) => {
    const url = new URL(location.href);
    url.search = target.value ? new URLSearchParams({q: target.value}) : '';
    history.replaceState(null, '', url);
    refreshAfter(TYPING_MS);
  });
  document.addEventListener('visibilitychange', () => refreshAfter(0));
  document.addEventListener('submit', (event) => {
    const chosen = event.target.elements.package;
    if (chosen && !confirm(`${event.submitter?.textContent ?? 'Change'}: ${chosen.value}?`)) event.preventDefault();
  });
  prepare(document);
  refreshAfter(EVERY_MS);
})();
