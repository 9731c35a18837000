// The Overview screen: cluster health, members, maintenance and failure simulation.
import { html, useState } from '../ui.js';
import { Plain, perform } from '../parts.js';
import { href } from '../route.js';
import { ago, language, number, t, tell } from '../text/text.js';
import { translated } from '../text/findings.js';
import { momentOf } from '../time/line.js';
import { Maintenance } from './overview/maintenance.js';
import { MemberTable, SeverityIcon } from './overview/members.js';
import { Diagram } from './overview/diagram.js';

const HEALTH_SEVERITIES = { healthy: 'ok', degraded: 'warn', unavailable: 'bad', unknown: 'unknown' };
const FINDING_CLASSES = { problem: 'is-bad', warning: 'is-warn', note: '' };

const joinSentences = (texts) => texts.join(language === 'zh' ? '' : ' ');

export function Screen({ view, place, isPast, canWrite, go }) {
  const { maintenance, picture, stopped, rate } = view;
  const [isToggledOpen, setToggledOpen] = useState(false);
  const mustShowMaintenance = Boolean(maintenance?.has_alarm || maintenance?.running);
  const showsMaintenance = maintenance && (mustShowMaintenance || isToggledOpen);
  const severities = Object.fromEntries(view.members.map(({ name, severity }) => [name, severity]));
  const toggle = (name) =>
    go('overview', (stopped.includes(name) ? stopped.filter((each) => each !== name) : [...stopped, name]).join(','));
  return html`<div class="cluster">
    <${Headline} health=${view.health} title=${view.title} impact=${view.impact} isDemo=${place.demo} />
    <${MemberTable} members=${view.members} quorum=${view.quorum} isPast=${isPast}>
      ${maintenance && !mustShowMaintenance && html`<button aria-expanded=${isToggledOpen} onClick=${() => setToggledOpen(!isToggledOpen)}>${t(isToggledOpen ? 'overview.maintenance-hide' : 'overview.maintenance')}</button>`}
    <//>
    ${showsMaintenance && html`<${Maintenance} plan=${maintenance} place=${place} canWrite=${canWrite} keepOpen=${() => setToggledOpen(true)} />`}
    <div class="cluster-body">
      <${Findings} findings=${view.findings} checked=${view.checked} isAuthDisabled=${view.is_open} />
      <${RecentEvents} events=${view.lately} />
      <${Diagram} picture=${picture} severities=${severities} rate=${rate} isPast=${isPast} toggle=${toggle}>
        ${
          stopped.length
            ? html`<b>${t('overview.if-several', stopped)}</b> ${joinSentences(view.then.map(tell))}<br /><button class="plain" onClick=${() => go('overview')}>${t('overview.if-back')}</button>`
            : rate !== null && t('overview.rate', number(Number(rate.toPrecision(2))))
        }
      <//>
      <section class="ifs">
        <h2>${t('overview.if')}</h2>
        ${view.ifs.map(
          ([name, style, effects]) => html`<button key=${name} class="if ${style}" data-severity=${severities[name]}
            aria-pressed=${stopped.includes(name)} onClick=${() => toggle(name)}>
          <i></i><strong>${t('overview.if-row', name)}</strong><span>${joinSentences(effects.map(tell))}</span></button>`,
        )}
        <p class="quiet">${t('overview.if-hint')}</p>
        ${canWrite && view.may?.length > 0 && html`<${RoleActions} actions=${view.may} />`}
      </section>
    </div>
  </div>`;
}

function Headline({ health, title: [label, cause], impact, isDemo }) {
  const severity = HEALTH_SEVERITIES[health];
  return html`<div class="headline" data-severity=${severity}>
    <h1><strong><${SeverityIcon} severity=${severity} />${tell(label)}</strong> <span><${Plain} text=${tell(cause)} /></span></h1>
    <p>${tell(impact)}${isDemo && html` <b>${t('demo.about')}</b>`}</p>
  </div>`;
}

const RoleActions = ({ actions }) => html`<p class="quiet roles">${t('overview.roles')}</p>
  <div class="bar left wrap">${actions.map(([action, member]) => html`<button key=${member} onClick=${() => perform('overview', action, { member })}>${t(`overview.do-${action}`, member)}</button>`)}</div>`;

/** The doctor's findings, which are not recorded for the past. */
function Findings({ findings, checked, isAuthDisabled }) {
  const heading = html`<h2>${t('overview.findings')}</h2>`;
  if (!findings)
    return html`<section class="findings">${heading}<p class="quiet">${t('overview.findings-past')}</p></section>`;
  // A problem can hide other findings, so the remaining checks are reported as passed only if there is none
  const hasProblem = findings.some(({ severity }) => severity === 'problem');
  const summary = hasProblem
    ? 'overview.checked'
    : findings.length
      ? 'overview.checked-others'
      : 'overview.checked-all';
  return html`<section class="findings">
    ${heading}
    ${grouped(findings).map(
      ({ severity, titles, why, advice }) => html`<article key=${titles[0].text}>
      ${titles.map((title) => html`<h3 class=${FINDING_CLASSES[severity]}><${Plain} text=${translated(title)} /></h3>`)}
      ${why.length > 0 && html`<p><${Plain} text=${joinSentences(why.map(translated).map(asSentence))} /></p>`}
      ${advice.text && html`<p class="do"><${Plain} text=${translated(advice)} /></p>`}</article>`,
    )}
    <p class="quiet">${checked ? t(summary, ago(checked)) : t('overview.checking')}</p>
    ${isAuthDisabled && html`<p class="quiet"><a href=${href('users')}>${t('overview.auth-disabled')}</a></p>`}
  </section>`;
}

/** Merge the findings that differ only in their subject, so that the advice is not repeated for each member. */
function grouped(findings) {
  const groups = new Map();
  for (const { what, ...rest } of findings) {
    const key = JSON.stringify([what.template, rest]);
    groups.set(key, { ...rest, titles: [...(groups.get(key)?.titles ?? []), what] });
  }
  return [...groups.values()];
}

/** Turn a raw error message into a sentence. It is not capitalized, because it may start with a name. */
const asSentence = (text) => (/[.。!！]$/.test(text) ? text : t('overview.cause', text));

const RecentEvents = ({ events }) => html`<section class="recent-events"><h2>${t('overview.events')}</h2>
  <ul>${events.map(
    ({ text, screen, thing, position }) => html`<li key=${`${text} ${position}`}>
    <a href=${href(screen, thing, momentOf(position))}><${Plain} text=${tell(text)} /></a><small>${ago(position)}</small></li>`,
  )}</ul>
  ${!events.length && html`<p class="quiet">${t('overview.no-events')}</p>`}</section>`;
