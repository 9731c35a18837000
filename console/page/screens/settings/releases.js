// The release history, from which the user compares releases, lists their instances and rolls back.
import { html } from '../../ui.js';
import { Plain, Tag } from '../../parts.js';
import { Secret } from '../../secret.js';
import { clock, t } from '../../text/text.js';
import { maskedForm } from './value.js';

/** Return the text key for publishing a release again. Only an older release than the active one is a rollback. */
export const republishVerb = (number, active) => (number < active ? 'settings.roll-back' : 'settings.republish');

/** `republish` is false if the user may not write. */
export function Releases({ view, selected, select, showInstances, republish }) {
  return html`<section class="releases"><div class="bar"><h2>${t('settings.releases')}</h2>
      ${view.count > 0 && html`<button class="plain" aria-haspopup="dialog" onClick=${() => showInstances('all')}>${t('settings.all-instances')}</button>`}</div>
    <ol>${view.releases.map((release) => {
      const isSelected = selected === release.number;
      const toggle = () => select(isSelected || release.number === view.release ? 0 : release.number);
      return html`<${Release} key=${release.number} release=${release} view=${view} isSelected=${isSelected} toggle=${toggle}
        showInstances=${showInstances} republish=${republish} />`;
    })}</ol>
    ${view.earlier > 0 && html`<p class="quiet">${t('settings.earlier', view.earlier)}</p>`}</section>`;
}

/** Return whether a release is active or a canary, or what became of its canary. */
function stateOf(number, { release: active, trials, outcomes }) {
  if (number === active) return t('settings.active');
  const canary = trials.find((each) => each.release === number);
  if (canary) return canary.rejected ? t('settings.rejected-canary', canary.rejected) : t('settings.canary');
  const [kind, author, by] = outcomes[number] ?? [];
  if (kind === 'aborted') return t('settings.aborted-canary', author);
  if (kind === 'promoted') return t('settings.promoted-canary', author);
  return kind && t('settings.ended-canary', by);
}

function Release({ release, view, isSelected, toggle, showInstances, republish }) {
  const { number, author, comment, seconds, revision, trouble } = release;
  const state = stateOf(number, view);
  const time = clock(seconds === null ? { revision } : { time: seconds * 1000 });
  const masked = maskedForm(comment, view.masked);
  const title = masked ?? (comment || t(trouble ? 'settings.unreadable' : 'settings.no-comment'));
  const count = view.groups.find((group) => group.release === number)?.count ?? 0;
  const isRunning = view.trials.some((each) => each.release === number);
  const isOnlyCanary = isRunning || ['aborted', 'ended'].includes(view.outcomes[number]?.[0]);
  const canRollBack = republish && number < view.present && !trouble && !isOnlyCanary;
  return html`<li><button class="release" aria-pressed=${isSelected} onClick=${toggle}><${Tag} release=${number} />
      <span><b><${Plain} text=${title} /></b><small><${Plain} text=${[author, time, state].filter(Boolean).join(' · ')} /></small></span></button>
    <p class="release-actions">
      ${count > 0 && html`<button class="plain" aria-haspopup="dialog" aria-label=${t('settings.instances-of', count, number)} onClick=${() => showInstances(number)}>${t('settings.instance-count', count)}</button>`}
      ${canRollBack && html`<button class="plain" aria-label=${t('settings.roll-back-to', number)} onClick=${() => republish(number)}>${t('settings.roll-back')}</button>`}
      ${masked !== null && html`<${Secret} isSecret name=${t('settings.comment-of', number)} masked=""><${Plain} text=${comment} /><//>`}</p></li>`;
}
