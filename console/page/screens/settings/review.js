// The review of a draft. It is visible next to the form at all times, so no change is published unseen.
import { html, useEffect, useRef, useState } from '../../ui.js';
import { act } from '../../connection.js';
import { Plain, notify, perform } from '../../parts.js';
import { t, tell } from '../../text/text.js';
import { rollbackTarget } from './draft.js';
import { Change } from './value.js';

const DEBOUNCE_MS = 150;
const RETRY_MS = 2000;
const MIN_CANARY_FLEET = 3;
const DEFAULT_CANARY_SHARE = 1 / 6;
const NOT_LOADED = { request: '', preview: null };
const EMPTY_PREVIEW = { changes: [], count: 0, remarks: [], labels: {}, stops: 0, newer: null };

/**
 * Fetch a draft's changes and validation errors whenever the user stops typing, or the `active` release changes.
 * Until the response arrives, the previous preview is returned with `isCurrent` false.
 */
export function usePreview(thing, draft, active) {
  const request = draft && JSON.stringify([thing, draft.base, draft.changes, active]);
  const [loaded, setLoaded] = useState(NOT_LOADED);
  const latest = useRef();
  latest.current = request;
  useEffect(() => {
    if (!request) return setLoaded(NOT_LOADED); // the next draft must not inherit this one's preview
    let timer;
    const load = async () => {
      try {
        const preview = await act('settings', 'preview', { thing, base: draft.base, changes: draft.changes });
        if (latest.current === request) setLoaded({ request, preview });
      } catch {
        if (latest.current === request) timer = setTimeout(load, RETRY_MS); // the live view reports the error
      }
    };
    timer = setTimeout(load, DEBOUNCE_MS);
    return () => clearTimeout(timer);
  }, [request]);
  return { preview: draft && loaded.preview, isCurrent: loaded.request === request };
}

export function Review({ view, draft, setDraft, preview, isCurrent, canWrite }) {
  const { thing, token: based_on, count: total } = view;
  const canaries = view.trials.map((each) => each.release);
  // The page may show a new canary only an instant before the click, so the user must acknowledge it
  const unseen = canaries.filter((each) => !draft.canaries?.includes(each));
  const { changes, count, remarks, labels, stops, newer } = preview ?? EMPTY_PREVIEW;
  const [isSending, setSending] = useState(false);
  const latest = useRef();
  latest.current = draft.changes;

  const to = rollbackTarget(draft);
  const blocker = blockerOf({ canWrite, stops, newer, unseen, draft });
  const isReady = isCurrent && !isSending && count > 0 && !blocker;
  /** Publish to `canarySize` instances, or to all of them if it is 0. */
  const publish = async (canarySize) => {
    setSending(true);
    const { base, changes: sent, comment } = draft;
    const isDone = await (to && !canarySize
      ? perform('settings', 'back', { thing, base, based_on, to, comment })
      : perform('settings', 'publish', { thing, base, based_on, changes: sent, comment, count: canarySize }));
    setSending(false);
    if (isDone && latest.current === sent) setDraft(null); // otherwise the user has kept typing
  };
  const discard = () => {
    setDraft(null);
    if (count) notify(t('settings.draft-discarded'), () => setDraft(draft));
  };
  // A rebased draft keeps the other user's changes, so it no longer equals the rollback's target
  const rebase = () => setDraft({ ...draft, base: newer.release, rollback: null });
  return html`<section class="review"><h2>${to ? t('settings.roll-back-to', to) : t('settings.review')}</h2>
    ${newer && html`<${Conflict} newer=${newer} rebase=${rebase} />`}
    ${unseen.length > 0 && html`<${NewCanaries} numbers=${unseen} accept=${() => setDraft({ ...draft, canaries })} />`}
    ${
      count
        ? html`<ul class="diff">${changes.map((each) => html`<${Change} key=${each.path} change=${each} />`)}</ul>`
        : preview && html`<p class="quiet">${t(to ? 'settings.same-values' : 'settings.no-changes', to)}</p>`
    }
    ${count > changes.length && html`<p class="quiet">${t('settings.more-changes', count - changes.length)}</p>`}
    ${remarks
      .filter((remark) => !Object.hasOwn(draft.changes, remark.path))
      .map(
        (remark) => html`<p class=${remark.stops ? 'is-bad' : 'is-warn'}>
      ${remark.path && html`<b><${Plain} text=${labels[remark.path] || remark.path} />:</b> `}${tell(remark.text)}</p>`,
      )}
    ${canaries.length > 0 && html`<p class="quiet">${t('settings.ends-canaries', canaries.join(', '))}</p>`}
    <label class="comment">${t('settings.comment')}<textarea rows="2" value=${draft.comment} placeholder=${t('settings.comment-hint')}
      onInput=${(event) => setDraft({ ...draft, comment: event.target.value })}></textarea></label>
    <p class="publish-target"><${Plain} text=${t('settings.target', thing.split('/')[1])} /></p>
    <div class="buttons"><button class="main" disabled=${!isReady} onClick=${() => publish(0)}>${t(to ? 'settings.roll-back-all' : 'settings.publish', total)}</button>
      <button onClick=${discard}>${t('cancel')}</button></div>
    ${!canaries.length && total >= MIN_CANARY_FLEET && html`<${StartCanary} total=${total} sizes=${view.canary_sizes} isReady=${isReady} start=${publish} />`}
    ${count > 0 && blocker && html`<p class="quiet" role="status">${t(blocker, stops)}</p>`}
  </section>`;
}

/** Return the text key of the reason why a draft cannot be published yet, or '' if it can. */
function blockerOf({ canWrite, stops, newer, unseen, draft }) {
  if (!canWrite) return 'settings.offline';
  if (newer) return 'settings.review-newer';
  if (unseen.length) return 'settings.review-canary';
  if (stops) return 'settings.fix-errors';
  return draft.comment.trim() ? '' : 'settings.say-why';
}

/** `sizes` lists the possible numbers of instances, if some instances share a name. */
function StartCanary({ total, sizes, isReady, start }) {
  const [text, setText] = useState(String(Math.max(1, Math.round(total * DEFAULT_CANARY_SHARE))));
  const wanted = Number(text);
  const isValid = Number.isInteger(wanted) && wanted > 0 && wanted < total;
  const size = sizes?.find((each) => each >= wanted) ?? wanted;
  return html`<p class="start-canary"><button disabled=${!isReady || !isValid || size === total} onClick=${() => start(size)}>${t('settings.start-canary')}</button>
    ${t('settings.before-size')}<input type="number" min="1" max=${total - 1} value=${text} aria-label=${t('settings.canary-instances')}
      aria-invalid=${isValid ? undefined : 'true'} onInput=${(event) => setText(event.target.value)} />${t('settings.after-size', total)}</p>
    ${isValid && size !== wanted && html`<p class="is-warn" role="status">${t('settings.shared-names', size, total)}</p>`}`;
}

const NewCanaries = ({ numbers, accept }) => html`<div class="stuck" role="status">
  <p><b>${t('settings.new-canary', numbers.join(', '))}</b></p>
  <button onClick=${accept}>${t('settings.accept-canary')}</button></div>`;

/** The changes of a release that another user published in the meantime, and the button that rebases the draft. */
function Conflict({ newer: { release, author, trouble, changes, both }, rebase }) {
  return html`<div class="stuck" role="status">
    <p><b>${t('settings.conflict', author, release)}</b> <${Plain} text=${trouble} /></p>
    <ul class="diff">${changes.map(
      (each) => html`<${Change} key=${each.path} change=${each}>
      ${both.includes(each.path) && html`<p class="is-warn">${t('settings.changed-by-both')}</p>`}<//>`,
    )}</ul>
    <button class="main" onClick=${rebase}>${t('settings.rebase')}</button></div>`;
}
