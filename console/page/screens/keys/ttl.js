// Showing and entering a TTL.
import { html } from '../../ui.js';
import { TimeLeft } from '../../leases.js';
import { span, t } from '../../text/text.js';

const UNIT_SECONDS = { second: 1, minute: 60, hour: 3600, day: 86400 };
const MAX_SECONDS = 9e9; // etcd's limit

/** The state of a TtlField. */
export const DEFAULT_TTL = { amount: '1', unit: 'hour' };
export const NO_TTL = { amount: '', unit: 'second' };

/** Return a TTL in seconds, or null unless it is a whole number that etcd accepts. */
export function secondsOf({ amount, unit }) {
  const seconds = Number(amount) * UNIT_SECONDS[unit];
  return /^\s*\d+\s*$/.test(amount) && seconds > 0 && seconds <= MAX_SECONDS ? seconds : null;
}

/** Format seconds in their two largest units, such as "4 min 10 sec". */
export function duration(seconds) {
  let rest = Math.ceil(seconds);
  const amounts = Object.entries(UNIT_SECONDS)
    .reverse()
    .map(([unit, length]) => {
      const amount = Math.floor(rest / length);
      rest %= length;
      return { amount, unit };
    });
  const first = amounts.findIndex((each) => each.amount > 0);
  if (first < 0) return span(0, 'second');
  const shown = amounts.slice(first, first + 2).filter((each) => each.amount > 0);
  return shown.map((each) => span(each.amount, each.unit)).join(' ');
}

/** A lease's remaining and granted time. */
export const Ttl = ({ time }) =>
  html`<${TimeLeft} ...${time}>${t('keys.ttl-left', duration(time.of), duration(time.left))}<//>`;

export function TtlField({ label, ttl, onInput }) {
  const isInvalid = ttl.amount !== '' && secondsOf(ttl) === null;
  return html`<div class="ttl-field">
    <label>${label}<input inputmode="numeric" autocomplete="off" value=${ttl.amount} aria-invalid=${isInvalid}
      onInput=${(event) => onInput({ ...ttl, amount: event.target.value })} /></label>
    <select aria-label=${t('keys.unit')} value=${ttl.unit} onChange=${(event) => onInput({ ...ttl, unit: event.target.value })}>
      ${Object.keys(UNIT_SECONDS).map((unit) => html`<option value=${unit}>${t(`keys.unit.${unit}`)}</option>`)}</select>
    <span class="is-bad" role="status">${isInvalid && t('keys.ttl-invalid')}</span></div>`;
}
