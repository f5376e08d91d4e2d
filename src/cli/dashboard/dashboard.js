'use strict';
// Fetches the page again and again and takes over what is new, tells moments in the reader's time zone, and draws the
// timeline. Texts stay text: the server has escaped them, and what is drawn goes in by textContent.
(() => {
  const EVERY_MS = 2000;
  const seen = {};
  const element = (id) => document.getElementById(id);
  const two = (n) => String(n).padStart(2, '0');
  const moment = (ms) => {
    const t = new Date(ms);
    return `${t.getFullYear()}-${two(t.getMonth() + 1)}-${two(t.getDate())} ` +
        `${two(t.getHours())}:${two(t.getMinutes())}:${two(t.getSeconds())}`;
  };

  const shape = (name, attributes, text) => {
    const made = document.createElementNS('http://www.w3.org/2000/svg', name);
    for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, value);
    if (text !== undefined) made.textContent = text;
    return made;
  };

  // From the table of the timeline: a row for each package and host, a bar for each time it was active.
  const drawChart = () => {
    const section = element('timeline');
    section.querySelector('svg')?.remove();
    const now = Number(document.querySelector('#age [data-ms]')?.dataset.ms ?? Date.now());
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
    const width = Math.max(section.clientWidth, 300), left = Math.min(170, width / 3), height = 26;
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
        shape('text', {x: width - 10, y: foot, class: 'soft', 'text-anchor': 'end'}, moment(end)));
    section.querySelector('table').before(chart);
  };

  // Only what has changed, so that a selection stays.
  const take = (page) => {
    for (const cell of page.querySelectorAll('[data-ms]')) cell.textContent = moment(Number(cell.dataset.ms));
    for (const part of page.querySelectorAll('header p, main section:not(#changes)')) {
      if (seen[part.id] === part.outerHTML) continue;
      seen[part.id] = part.outerHTML;
      element(part.id).replaceWith(part);
    }
    for (const fresh of page.querySelectorAll('#changes select')) {
      const select = document.querySelector(`#changes select[name=${fresh.name}]`);
      if (!select || select.innerHTML === fresh.innerHTML) continue;
      const chosen = select.value;
      select.replaceChildren(...fresh.options);
      if ([...select.options].some((option) => option.value === chosen)) select.value = chosen;
    }
    drawChart();
  };

  let heard = Date.now();
  const look = async () => {
    try {
      const answer = await fetch('/', {cache: 'no-store', signal: AbortSignal.timeout(8000)});
      if (!answer.ok) throw new Error(`status ${answer.status}`);
      take(new DOMParser().parseFromString(await answer.text(), 'text/html'));
      heard = Date.now();
    } catch (error) {
      element('age').textContent =
          `Out of date: the dashboard has not responded for ${Math.round((Date.now() - heard) / 1000)} s.`;
      element('age').className = 'old';
      delete seen.age;
    }
    setTimeout(look, EVERY_MS);
  };

  const form = document.querySelector('#changes form');
  if (form) {
    form.addEventListener('submit', (event) => {
      const action = event.submitter ? event.submitter.textContent : 'Change';
      if (!confirm(`${action}: ${form.elements.package.value}?`)) event.preventDefault();
    });
  }
  look();
})();
