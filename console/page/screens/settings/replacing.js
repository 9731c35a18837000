// The dialog that reviews and publishes a release which replaces all settings of an environment.
import { html, useState } from '../../ui.js';
import { act } from '../../connection.js';
import { Plain, perform } from '../../parts.js';
import { names, t, tell } from '../../text/text.js';
import { FormDialog, Problem, TextField, Warnings, useLiveResult } from './forms.js';
import { Change } from './value.js';

/** Preview an action with these fields. The result has everything that `PublishDialog` needs. */
export const useReview = (action, fields) => ({
  action,
  fields,
  ...useLiveResult((sent) => act('settings', `${action}-preview`, sent), fields),
});

/**
 * Show the form in `children` next to its `review`, and publish exactly what was reviewed. `hint` is shown until there
 * is a review. `done` is called after the release was published. `list` replaces the list of changes.
 */
export function PublishDialog({
  title,
  verb,
  size = 'wide',
  review,
  hint = '',
  list = null,
  defaultComment,
  close,
  done,
  children,
}) {
  const { action, fields, result, isCurrent } = review;
  const [comment, setComment] = useState('');
  const [isSending, setSending] = useState(false);
  const isReady = isCurrent && !isSending && result && !result.stops && (result.count > 0 || !result.base);
  const publish = async () => {
    if (!isReady) return;
    setSending(true);
    const { base, based_on, release } = result;
    const sent = { ...fields, base, based_on, release, comment: comment.trim() || defaultComment };
    if (await perform('settings', action, sent)) {
      close();
      done();
    } else {
      review.refresh(); // after a conflict, the user reviews the changes from the new active release
      setSending(false);
    }
  };
  const footer = html`<${TextField} label=${t('manage.comment')} value=${comment} onInput=${setComment} placeholder=${defaultComment} />
    <div class="buttons"><button class="main" disabled=${!isReady}>${verb}</button>
      <button type="button" onClick=${close}>${t('cancel')}</button></div>`;
  return html`<${FormDialog} title=${title} size=${size} close=${close} submit=${publish} footer=${footer}>
    <div class="manage-form">${children}</div><${Review} review=${review} hint=${hint} list=${list} /><//>`;
}

function Review({ review, hint, list }) {
  const { result, problem, isPending } = review;
  return html`<section class="manage-review" aria-labelledby="manage-review-title" aria-busy=${isPending || undefined} tabindex="0">
    <h4 id="manage-review-title">${t('manage.preview')}</h4>
    <div role="status">
      ${!result && !problem && html`<p class="quiet">${isPending ? t('manage.loading') : hint}</p>`}
      <${Problem} live=${review} />
      ${result && html`<${Summary} result=${result} />`}</div>
    ${list}
    ${!list && result && html`<ul class="diff">${result.changes.map((each) => html`<${Change} key=${each.path} change=${each} />`)}</ul>`}
    ${!list && result?.count > result?.changes.length && html`<p class="quiet">${t('manage.more-changes', result.count - result.changes.length)}</p>`}
  </section>`;
}

function Summary({ result: { base, count, canaries, warnings, remarks, remark_count: remarkCount, stops, checked } }) {
  return html`<p>${base ? t('manage.changes', count, base) : t('manage.first-release', count)}</p>
    ${stops > 0 ? html`<p class="is-bad"><b>${t('manage.invalid', stops)}</b></p>` : html`<p class="quiet">${t(checked ? 'manage.valid' : 'manage.no-model')}</p>`}
    ${canaries.length > 0 && html`<p class="is-warn">${t('manage.ends-canaries', names(canaries.map(String)), canaries.length)}</p>`}
    ${remarks.map(
      ({ path, text, stops: isError }) => html`<p class=${isError ? 'is-bad' : 'is-warn'}>
      ${path && html`<b class="mono"><${Plain} text=${path} />:</b> `}<${Plain} text=${tell(text)} /></p>`,
    )}
    ${remarkCount > remarks.length && html`<p class="quiet">${t('manage.more-remarks', remarkCount - remarks.length)}</p>`}
    <${Warnings} warnings=${warnings} />`;
}
