// The list of applications and their environments.
import { html, useState } from '../../ui.js';
import { Plain, useCurrentInView } from '../../parts.js';
import { href } from '../../route.js';
import { t } from '../../text/text.js';
import { ThinBar } from './bar.js';

const FILTER_THRESHOLD = 20;
const MAX_LISTED = 200;

function stateOf({ release, trial: canary }) {
  if (release === null) return ''; // it did not exist at that revision
  if (canary) return t('settings.release-and-canary', release, canary);
  return release ? t('settings.release', release) : t('settings.no-release-yet');
}

export function Applications({ apps, isTruncated, thing, at, children }) {
  const list = useCurrentInView(thing);
  const [query, setQuery] = useState('');
  const found = apps.filter((each) => each.thing.toLowerCase().includes(query.trim().toLowerCase()));
  const label = t('settings.filter-applications', apps.length);
  return html`<aside class="side"><h2>${t('settings.applications')}</h2>
    ${
      apps.length > FILTER_THRESHOLD &&
      html`<input type="search" class="list-filter" placeholder=${label} aria-label=${label} value=${query}
      onInput=${(event) => setQuery(event.target.value)} />`
    }
    <ul class="things" ref=${list}>${found.slice(0, MAX_LISTED).map(
      (each) => html`<li key=${each.thing}>
      <a href=${href('settings', each.thing, at)} aria-current=${each.thing === thing ? 'true' : undefined}>
        <b><${Plain} text=${each.app} />${each.env && html` <span><${Plain} text=${each.env} /></span>`}</b><small>${stateOf(each)}</small>
        <${ThinBar} counts=${each.band} /></a></li>`,
    )}</ul>
    ${found.length > MAX_LISTED && html`<p class="quiet">${t('settings.truncated', MAX_LISTED, found.length)}</p>`}
    ${isTruncated && html`<p class="quiet">${t('settings.scan-truncated')}</p>`}${children}</aside>`;
}
