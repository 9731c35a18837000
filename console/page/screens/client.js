// The Client screen: where the balancer sends requests, and why.
import { html } from '../ui.js';
import { Plain, Title } from '../parts.js';
import { clock, number, t, tell } from '../text/text.js';

const COUNTERS = ['calls', 'failures', 'streams'];

export function Screen({ view, isPast }) {
  const hasZones = view.endpoints.some((each) => each.zone);
  return html`<div class="stage full client"><${Title} title=${view.title} />
    ${isPast && html`<p class="quiet">${t('client.now')}</p>`}
    <${Routing} view=${view} />
    <div class="table" tabindex="0" role="region" aria-label=${t('client.endpoints')}><table class="endpoint-table">
      <thead><tr><th>${t('client.member')}</th>${hasZones && html`<th>${t('client.zone')}</th>`}<th>${t('client.state')}</th>
        ${[...COUNTERS, 'latency'].map((name) => html`<th class="num">${t(`client.${name}`)}</th>`)}</tr></thead>
      <tbody>${view.endpoints.map((each) => html`<${Endpoint} key=${each.address} endpoint=${each} hasZones=${hasZones} />`)}</tbody></table></div></div>`;
}

const Fact = ({ name, value, why, isWarning = false }) =>
  html`<div><dt>${t(`client.${name}`)}</dt>
    <dd><b class=${isWarning ? 'is-warn' : ''}><${Plain} text=${value} /></b><p>${tell(why)}</p></dd></div>`;

function Routing({ view: { policy, balancer, leader, reads, writes, zone, held_writes: held } }) {
  const route = (name, { members, why }) =>
    html`<${Fact} name=${name} value=${members.join(', ') || t('client.not-sent')} why=${why} isWarning=${!members.length} />`;
  return html`<dl class="routing">
    <${Fact} name="policy" value=${policy} why=${balancer} />
    ${route('reads', reads)}${route('writes', writes)}
    <${Fact} name="leader" value=${leader.member ?? t('client.unknown')} why=${leader.why} />
    <${Fact} name="client-zone" value=${zone.name ?? t('client.not-set')} why=${zone.why} />
    <${Fact} name="held-writes" value=${t('client.held-count', number(held.current), number(held.total))} why=${held.why} isWarning=${held.current > 0} /></dl>`;
}

// `data-label` replaces the column header on narrow screens, where each row becomes a block.
const Figure = ({ name, children }) => html`<td class="num" data-label=${t(`client.${name}`)}>${children}</td>`;

function Endpoint({ endpoint, hasZones }) {
  const { member, id, address, state, why, since, recovery, ejections, milliseconds } = endpoint;
  const timing = [
    since && t('client.since', clock(since, true)),
    tell(recovery),
    ejections > 0 && t('client.ejections', ejections),
  ];
  return html`<tr class="is-${state}">
    <td class="who"><b><${Plain} text=${member} /></b>${endpoint.is_leader && html` <small>${t('client.leader')}</small>`}
      ${id && html`<p class="mono"><span>${address}</span> <span>${member !== id && id}</span></p>`}</td>
    ${hasZones && html`<td class="zone" data-label=${t('client.zone')}><${Plain} text=${endpoint.zone ?? '–'} /></td>`}
    <td class="status"><strong>${t(`client.is-${state}`)}</strong>${why.length > 0 && html`<p>${tell(why)}</p>`}
      ${timing.some(Boolean) && html`<p>${timing.filter(Boolean).join(' · ')}</p>`}</td>
    ${COUNTERS.map((name) => html`<${Figure} name=${name}>${number(endpoint[name])}<//>`)}
    <${Figure} name="latency">${milliseconds === null ? '–' : `${number(milliseconds)} ms`}<//></tr>`;
}
