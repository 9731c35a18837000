// The confirmation dialog: what an action would change, and the user's choices for protected keys and expired leases.
import { html, useState } from '../../ui.js';
import { Plain } from '../../parts.js';
import { t } from '../../text/text.js';
import { FormDialog, Option } from './form.js';
import { DEFAULT_TTL, TtlField, secondsOf } from './ttl.js';

const total = (groups, field = 'count') => groups.reduce((sum, group) => sum + group[field], 0);

/** Return whether an action involves protected keys or expired leases. */
export const isRisky = (review) => review.groups.some((group) => group.risk);

/** Return whether an action changes when an existing key expires. */
export const changesLeases = (review) => review.groups.some((group) => group.leased || group.made_permanent);

/** Calls `resolve` with the request fields for the user's choices, or with null if the user cancels. */
export function ReviewDialog({ action, review, word, resolve }) {
  const [isOverriding, setOverriding] = useState(false);
  const [leaseChoice, setLeaseChoice] = useState('skip');
  const [ttl, setTtl] = useState(DEFAULT_TTL);
  const [safe, expired, overridable, forbidden] = ['', 'expired', 'protected', 'forbidden'].map((risk) =>
    review.groups.filter((group) => group.risk === risk),
  );
  const accepted = [...(isOverriding ? overridable : []), ...(leaseChoice === 'skip' ? [] : expired)];
  const [count, deleted, overwritten] = ['count', 'deleted', 'overwritten'].map((field) =>
    total([...safe, ...accepted], field),
  );
  // Undoing a creation is a restore that only deletes.
  const verb = total(review.groups, 'deleted') === total(review.groups) ? 'delete' : action;
  const seconds = leaseChoice === 'ttl' ? secondsOf(ttl) : 0;
  const submit = (typed) =>
    resolve({ protected: isOverriding ? 'override' : 'skip', expired: leaseChoice, ttl: seconds, word: typed });
  const leaseOption = (choice) =>
    html`<${Option} name="lease" checked=${leaseChoice === choice} onChange=${() => setLeaseChoice(choice)}>${t(`keys.expired.${choice}`)}<//>`;

  return html`<${FormDialog} title=${t(`keys.confirm.${verb}`, total(review.groups))} action=${t(`keys.action.${verb}`, review.is_partial ? 0 : count)} isWide=${isRisky(review)}
      isReady=${(count > 0 || review.is_partial) && seconds !== null} word=${review.is_destructive || review.is_partial || accepted.length ? word : ''} close=${() => resolve(null)} submit=${submit}>
    ${safe.map((group) => html`${isRisky(review) && html`<p><b>${t('keys.group.safe', group.count)}</b></p>`}<${Names} group=${group} />`)}
    ${[...forbidden, ...overridable].map((group) => html`<${OwnedKeys} group=${group} />`)}
    ${
      overridable.length > 0 &&
      review.can_override &&
      html`<${Option} checked=${isOverriding} onChange=${setOverriding}>${t('keys.override', total(overridable))}<//>`
    }
    ${expired.map(
      (group) => html`<fieldset class="key-risk"><legend>${t('keys.expired', group.count)}</legend>
      <${Names} group=${group} />
      ${leaseOption('skip')}${review.has_former_ttls && leaseOption('former-ttl')}${leaseOption('ttl')}
      ${leaseChoice === 'ttl' && html`<${TtlField} label=${t('keys.ttl')} ttl=${ttl} onInput=${setTtl} />`}
      ${leaseOption('permanent')}</fieldset>`,
    )}
    ${count > 0 && html`<p>${verb === 'delete' ? t('keys.delete-effect') : t('keys.effects', overwritten, deleted)}</p>`}
    ${changesLeases(review) && html`<p class="is-warn">${t('keys.lease-effects', total(safe, 'made_permanent'), total(safe, 'leased'))}</p>`}
    ${review.is_partial && html`<p class="is-warn">${t('keys.review-partial', total(review.groups))}</p>`}
  <//>`;
}

const OwnedKeys = ({ group }) => html`<div class="key-risk">
  <p><b>${t(`keys.group.${group.risk}`, group.count, group.kind)}</b></p>
  <${Names} group=${group} />
  <p>${t(`keys.advice.${group.kind}`)}</p></div>`;

const Names = ({ group: { names, count } }) => html`<ul>
  ${names.map((name) => html`<li class="mono"><${Plain} text=${name} /></li>`)}
  ${count > names.length && html`<li class="quiet">${t('keys.more', count - names.length)}</li>`}</ul>`;
