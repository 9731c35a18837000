// The keys that block a lock's queue, and the dialog that deletes one.
import { html } from '../../ui.js';
import { Confirm } from '../../confirm.js';
import { Plain, perform } from '../../parts.js';
import { ago, t } from '../../text/text.js';
import { href } from '../../route.js';

export const Blockers = ({ lock, at, unblock }) => html`<ul class="blockers ${lock.is_blocked ? 'is-stuck' : ''}">
  ${lock.blockers.map(
    (blocker) => html`<li key=${blocker.key}>
      <div><p>${t(blocker.can_delete ? 'locks.blocked-by' : 'locks.waits-for')}${' '}
        <a class="mono" href=${href('keys', blocker.key, at)}><${Plain} text=${blocker.key} /></a>${' '}
        <small>${t('locks.created', ago({ revision: blocker.since }))}</small></p>
        <p class="why">${t(`locks.why-${blocker.kind}`, blocker.lease)}${t('locks.why-waits')}</p></div>
      ${unblock && blocker.can_delete && html`<button onClick=${() => unblock({ lock: lock.lock, blocker })} aria-label="${t('locks.unblock')} ${blocker.key}">${t('locks.unblock')}</button>`}</li>`,
  )}
  ${lock.has_more_blockers && html`<li class="why">${t('locks.more-blockers')}</li>`}</ul>`;

export function ConfirmUnblock({ lock, blocker, word, close }) {
  const unblock = (typed) => perform('locks', 'unblock', { key: blocker.key, known: blocker.known, word: typed });
  return html`<${Confirm} title=${t('locks.unblock-title', lock)} action=${t('locks.unblock-yes')} word=${word} close=${close} yes=${unblock}>
    <p class="mono"><${Plain} text=${blocker.key} /></p>
    <p>${t('locks.unblock-means')}</p>
    <p>${t(blocker.is_claim_shaped ? 'locks.unblock-claim' : 'locks.unblock-data')}</p><//>`;
}
