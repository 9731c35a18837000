// The Services screen: registered instances, and those that deregistered or expired.
import { html, useEffect } from '../ui.js';
import { TimeLeft, useTimesLeft } from '../leases.js';
import { Plain, Title, notify, useCurrentInView } from '../parts.js';
import { ago, clock, number, t } from '../text/text.js';
import { now, timeOf } from '../time/clock.js';
import { href } from '../route.js';

const KEPT_SECONDS = 30;

export function Screen({ view, thing, at, isPast, options, setOptions }) {
  const timeLeft = useTimesLeft('services', !isPast);
  const { name, columns = [], rows = [] } = view;
  useEffect(() => {
    if (!thing && name) location.replace(href('services', name, at)); // otherwise the selection would follow the least healthy service
  }, [thing, name]);
  return html`<${Services} ...${view} at=${at} />
    <div class="stage services" key=${name}><${Title} title=${view.title} />
      ${rows.some((row) => row.kept_until) && html`<p class="stuck"><b>${t('services.kept')}</b> ${t('services.kept-why')}</p>`}
      ${
        view.count > 0 &&
        html`<${Filters} ...${view} options=${options} setOptions=${setOptions} />
        <div class="table" role="region" tabindex="0" aria-label=${t('services.instances')}><table>
          <thead><tr><th>${t('services.address')}</th>${columns.map((column) => html`<th class="label"><${Plain} text=${column.name} /></th>`)}
            <th class="num">${t('services.calls')}</th><th class="since">${t('services.since')}</th>${!isPast && html`<th>${t('services.heard')}</th>`}</tr></thead>
          <tbody>${rows.map((row) => html`<${Row} key=${`${row.id} ${row.address}`} row=${row} isLinked=${(row.id || row.address) === options.instance} isPast=${isPast} time=${timeLeft(row.lease)} />`)}</tbody></table>
          ${!rows.length && html`<p class="quiet">${t('services.no-such')}</p>`}</div>
        ${
          rows.length < view.fitting &&
          html`<p class="quiet">${t('services.listed', number(rows.length), number(view.fitting))}
          ${!options.all && html` <button class="plain" onClick=${() => setOptions({ all: '1' })}>${t('services.all')}</button>`}</p>`
        }`
      }
      ${view.gone?.length > 0 && html`<h2>${t('services.gone')}</h2><ul class="gone-list">${view.gone.map((each) => html`<${Gone} key=${`${each.address} ${each.at}`} ...${each} />`)}</ul>`}
      ${view.gone_count > view.gone?.length && html`<p class="quiet">${t('services.more-gone', number(view.gone_count - view.gone.length))}</p>`}
    </div>`;
}

const Services = ({ services, more, is_cut: isCut, name, at }) => html`<aside class="side"><h2>${t('services')}</h2>
  <ul class="things" ref=${useCurrentInView(name)}>${services.map(
    (
      each,
    ) => html`<li key=${each.name}><a href=${href('services', each.name, at)} aria-current=${each.name === name ? 'true' : undefined}>
    <b><${Plain} text=${each.name} /></b><small>${t('services.summary', each.here, each.silent, each.vanished)}</small>
    <div class="dots-row" aria-hidden="true">${each.dots.flatMap(([state, n]) => Array.from({ length: n }, () => html`<i class=${state}></i>`))}</div></a></li>`,
  )}</ul>
  ${more > 0 && html`<p class="quiet">${t('services.more', number(more))}</p>`}
  ${isCut && html`<p class="quiet">${t('services.cut')}</p>`}</aside>`;

function Filters({ columns, count, fitting, options, setOptions }) {
  const usable = columns.filter((column) => column.choices.length > 1 || options[`label.${column.name}`]);
  if (!usable.length) return null;
  const select = ({
    name,
    choices,
  }) => html`<label><${Plain} text=${name} /><select value=${options[`label.${name}`] ?? ''}
    onChange=${(event) => setOptions({ [`label.${name}`]: event.target.value })}><option value="">${t('services.any')}</option>
    ${choices.map((choice) => html`<option value=${choice}>${choice}</option>`)}</select></label>`;
  return html`<div class="bar left wrap filters">${usable.map(select)}
    ${fitting < count && html`<span class="quiet" role="status">${t('services.fitting', number(fitting), number(count))}</span>`}</div>`;
}

async function copy(text) {
  try {
    await navigator.clipboard.writeText(text);
    notify(t('services.copied', text));
  } catch {
    notify(t('services.not-copied', text)); // the clipboard needs localhost or HTTPS
  }
}

function Row({ row, isLinked, isPast, time }) {
  const kept = row.kept_until && Math.max(0, Math.ceil((row.kept_until - now()) / 1000));
  return html`<tr class=${row.kept_until ? 'silent' : ''} data-lease=${row.lease} aria-current=${isLinked ? 'true' : undefined}>
    <td><button class="copy mono" title=${t('services.copy')} onClick=${() => copy(row.address)}><${Plain} text=${row.address} /></button>
      ${row.id && html`<small class="instance-id"><${Plain} text=${row.id} /></small>`}</td>
    ${row.labels.map((label) => html`<td class="label"><${Plain} text=${label} /></td>`)}
    <td class="num">${Math.round(row.share * 100)}%</td><td class="since">${clock({ revision: row.since })}</td>
    ${
      !isPast &&
      html`<td class="beat">${
        row.kept_until
          ? html`<${TimeLeft} left=${kept} of=${KEPT_SECONDS}>${t('services.silent-kept', kept)}<//>`
          : time &&
            html`<${TimeLeft} ...${time}>${t('services.heard-ago', Math.max(0, Math.floor(time.of - time.left)))}<//>`
      }</td>`
    }</tr>`;
}

function Gone({ address, how, at }) {
  const moment = { revision: at };
  const time = timeOf(moment) === null ? '' : clock(moment);
  return html`<li><span class="mono"><${Plain} text=${address} /></span> <b>${t(`services.how-${how}`)}</b>${t('services.gone-when', ago(moment), time)}${how === 'vanished' && t('services.crashed')}</li>`;
}
