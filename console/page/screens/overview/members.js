// The member table. On a narrow screen each row becomes a card, which takes its labels from `data-label`.
import { html } from '../../ui.js';
import { Plain } from '../../parts.js';
import { number, size, t, tell } from '../../text/text.js';

const CIRCLE = 'M8 0a8 8 0 1 0 0 16A8 8 0 0 0 8 0';

// Each severity has its own shape and symbol, so that it does not depend on color.
const ICONS = {
  ok: [CIRCLE, 'M4.5 8.3 7 10.8l4.5-5'],
  warn: ['M7.1 1.1a1 1 0 0 1 1.8 0l7 13A1 1 0 0 1 15 15.5H1a1 1 0 0 1-.9-1.4z', 'M8 5.5v4M8 12.5v.1'],
  bad: ['M4.7 0h6.6L16 4.7v6.6L11.3 16H4.7L0 11.3V4.7z', 'm5.3 5.3 5.4 5.4m0-5.4-5.4 5.4'],
  unknown: [CIRCLE, 'M5 8h6'],
};

export const SeverityIcon = ({ severity }) =>
  html`<svg class="severity-icon" viewBox="0 0 16 16" aria-hidden="true">${ICONS[severity].map((d) => html`<path d=${d} />`)}</svg>`;

const ifKnown = (value, format) => (value === null || value === '' ? '–' : format(value));
const monospace = (text) => html`<span class="mono"><${Plain} text=${text} /></span>`;
const milliseconds = (seconds) => t('overview.milliseconds', number(Number((seconds * 1000).toPrecision(2))));

const CELLS = {
  status: ({ condition }) => tell(condition) || t('overview.member-ok'),
  role: ({ role }) => ifKnown(role, () => t(`overview.${role}`)),
  address: ({ address }) => ifKnown(address, monospace),
  id: ({ id }) => ifKnown(id, monospace),
  version: ({ version }) => ifKnown(version, String),
  term: ({ term }) => ifKnown(term, number),
  lag: ({ lag }) => ifKnown(lag, number),
  latency: ({ latency_seconds: seconds }) => ifKnown(seconds, milliseconds),
  'in-use': ({ database }) => ifKnown(database, () => size(database.in_use_bytes)),
  size: ({ database }) => ifKnown(database, () => html`<${DatabaseSize} ...${database} />`),
};
const RECORDED_COLUMNS = ['status', 'role'];

export function MemberTable({ members, quorum, isPast, children }) {
  const columns = isPast ? RECORDED_COLUMNS : Object.keys(CELLS);
  const lacksQuota = members.some(({ database }) => database?.quota_bytes === null);
  const discovered = members.filter((each) => each.is_discovered).map(({ name }) => name);
  return html`<section class="members ${isPast ? 'recorded' : ''}">
    <div class="bar wrap">
      <div><h2 id="members-title">${t('overview.members')}</h2> <span class="quiet">${t('overview.quorum', quorum)}</span></div>
      ${children}
    </div>
    <table aria-labelledby="members-title">
      <thead><tr>${['name', ...columns].map((column) => html`<th scope="col" class="member-${column}">${t(`overview.column-${column}`)}</th>`)}</tr></thead>
      <tbody>${members.map(
        (member) => html`<tr key=${member.name} data-severity=${member.severity}>
        <th scope="row" class="member-name"><span><${SeverityIcon} severity=${member.severity} /><span><${Plain} text=${member.name} /></span></span></th>
        ${columns.map((column) => html`<td class="member-${column}" data-label=${t(`overview.column-${column}`)}>${CELLS[column](member)}</td>`)}
      </tr>`,
      )}</tbody>
    </table>
    ${discovered.length > 0 && html`<p class="quiet"><${Plain} text=${t('overview.discovered', discovered)} /></p>`}
    ${lacksQuota && html`<p class="quiet">${t('overview.no-quota')}</p>`}
  </section>`;
}

/** The database size. With a known quota, a bar shows the size in use and the allocated size against it. */
function DatabaseSize({ size_bytes: bytes, in_use_bytes: inUse, quota_bytes: quota }) {
  if (quota === null) return t('overview.size-no-quota', size(bytes));
  const width = (amount) => Math.min(100, (100 * amount) / quota);
  return html`${t('overview.size', size(bytes), size(quota), Math.round((100 * bytes) / quota))}
    <svg class="quota-bar" viewBox="0 0 100 1" preserveAspectRatio="none" aria-hidden="true">
      <rect class="allocated" height="1" width=${width(bytes)} /><rect height="1" width=${width(inUse)} /></svg>`;
}
