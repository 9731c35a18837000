// The start page: is everything all right, and what would happen if a member stopped?
import { html } from '../ui.js';
import { Plain, Title, perform } from '../parts.js';
import { href } from '../route.js';
import { ago, language, number, size, t, tell } from '../text/text.js';
import { translated } from '../text/findings.js';
import { momentOf } from '../time/line.js';
import { Picture } from './overview/picture.js';

const COLOURS = { problem: 'is-bad', warning: 'is-warn', note: '' };
const sentences = (list) => list.map(tell).join(language === 'zh' ? '' : ' ');
const rounded = (rate) => number(Number(rate.toPrecision(2)));

export function Screen({ view, isPast, canWrite, go }) {
  const { picture, stopped, rate, space } = view;
  const toggle = (name) =>
    go('overview', (stopped.includes(name) ? stopped.filter((each) => each !== name) : [...stopped, name]).join(','));
  const facts = [
    rate !== null && t('overview.rate', rounded(rate)),
    space?.[0] > 0 && t('overview.space', size(space[0]), space[1] && size(space[1])),
  ];
  return html`<div class="cluster">
    <${Title} title=${view.title} />
    <div class="cluster-body">
      <${Findings} findings=${view.findings} checked=${view.checked} isOpen=${view.is_open} />
      <${Lately} events=${view.lately} />
      <${Picture} picture=${picture} rate=${rate} isPast=${isPast} toggle=${toggle}>
        ${
          stopped.length
            ? html`<b>${t('overview.if-several', stopped)}</b> ${sentences(view.then)}<br /><button class="plain" onClick=${() => go('overview')}>${t('overview.if-back')}</button>`
            : facts.filter(Boolean).join(' · ')
        }
      <//>
      <section class="ifs">
        <h2>${t('overview.if')}</h2>
        ${view.ifs.map(
          ([
            name,
            look,
            what,
          ]) => html`<button key=${name} class="if ${look}" aria-pressed=${stopped.includes(name)} onClick=${() => toggle(name)}>
          <i></i><strong>${t('overview.if-row', name)}</strong><span>${sentences(what)}</span></button>`,
        )}
        <p class="quiet">${t('overview.if-hint')}</p>
        ${canWrite && view.may?.length > 0 && html`<${Roles} may=${view.may} />`}
      </section>
    </div>
  </div>`;
}

const Roles = ({ may }) => html`<p class="quiet roles">${t('overview.roles')}</p>
  <div class="bar left wrap">${may.map(([action, member]) => html`<button key=${member} onClick=${() => perform('overview', action, { member })}>${t(`overview.do-${action}`, member)}</button>`)}</div>`;

/** What the doctor has found; of the past nobody knows it. */
function Findings({ findings, checked, isOpen }) {
  if (!findings) return html`<section class="findings"><p class="quiet">${t('overview.as-then')}</p></section>`;
  const isMild = findings.length > 0 && findings.every(({ severity }) => severity !== 'problem'); // a problem may hide others
  return html`<section class="findings">
    <h2>${t(findings.length ? 'overview.worth' : 'overview.nothing')}</h2>
    ${findings.map(
      ({ severity, what, why, advice }) => html`<article key=${what.text}>
      <h3 class=${COLOURS[severity]}><${Plain} text=${translated(what)} /></h3>
      ${
        why.length > 0 &&
        html`<p><${Plain} text=${why
          .map(translated)
          .map(ended)
          .join(language === 'zh' ? '' : ' ')} /></p>`
      }
      ${advice.text && html`<p class="do"><${Plain} text=${translated(advice)} /></p>`}</article>`,
    )}
    <p class="quiet">${checked ? t(isMild ? 'overview.checked-others' : 'overview.checked', ago(checked)) : t('overview.checking')}</p>
    ${isOpen && html`<p class="quiet"><a href=${href('users')}>${t('overview.open')}</a></p>`}
  </section>`;
}

/** Return a text as a sentence: reasons are often none. */
const ended = (text) =>
  /[.。!！]$/.test(text) ? text : `${text.charAt(0).toUpperCase()}${text.slice(1)}${language === 'zh' ? '。' : '.'}`;

const Lately = ({ events }) => html`<section class="lately"><h2>${t('overview.lately')}</h2>
  <ul>${events.map(
    ({ text, screen, thing, position }) => html`<li key=${`${text} ${position}`}>
    <a href=${href(screen, thing, momentOf(position))}><${Plain} text=${tell(text)} /></a><small>${ago(position)}</small></li>`,
  )}</ul>
  ${!events.length && html`<p class="quiet">${t('overview.nothing-lately')}</p>`}</section>`;
