// The difference is on the page all the time, so nothing can be published unseen.
import { html, useEffect, useRef, useState } from '../../ui.js';
import { act } from '../../connection.js';
import { Plain, notify, perform } from '../../parts.js';
import { t, tell } from '../../text/text.js';
import { Change } from './value.js';

const PAUSE_MS = 150;
const RETRY_MS = 2000;
const FEW = 2;
const FIRST_SHARE = 6;

/**
 * Ask what a draft would change, and what speaks against it, whenever somebody has paused. Nothing is written.
 * `present` is the release in force: another one makes a difference, too.
 */
export function usePreview(thing, draft, present) {
  const wanted = draft && JSON.stringify([thing, draft.base, draft.changes, present]);
  const [found, setFound] = useState({ of: '', preview: null });
  const latest = useRef();
  latest.current = wanted;
  useEffect(() => {
    if (!wanted) return undefined;
    let timer;
    const ask = async () => {
      try {
        const preview = await act('settings', 'preview', { thing, base: draft.base, changes: draft.changes });
        if (latest.current === wanted) setFound({ of: wanted, preview });
      } catch {
        if (latest.current === wanted) timer = setTimeout(ask, RETRY_MS); // the view says what is wrong
      }
    };
    timer = setTimeout(ask, PAUSE_MS);
    return () => clearTimeout(timer);
  }, [wanted]);
  return { preview: draft && found.preview, isCurrent: found.of === wanted };
}

const NOTHING = { changes: [], count: 0, remarks: [], labels: {}, stops: 0, newer: null };

export function Review({ view, draft, setDraft, preview, isCurrent, canWrite }) {
  const { thing, count: all, trials } = view;
  const { changes, count, remarks, labels, stops, newer } = preview ?? NOTHING;
  const [isSending, setSending] = useState(false);
  const latest = useRef();
  latest.current = draft.changes;

  const why = whyNot({ canWrite, stops, newer, draft });
  const isReady = isCurrent && !isSending && count > 0 && !why;
  /** Publish for all, or for so many instances first. */
  const send = async (share) => {
    setSending(true);
    const { base, changes: typed, comment } = draft;
    const isDone = await perform('settings', 'publish', { thing, base, changes: typed, comment, count: share });
    setSending(false);
    if (isDone && latest.current === typed) setDraft(null); // else somebody has gone on typing
  };
  const drop = () => {
    setDraft(null);
    if (count) notify(t('settings.dropped'), () => setDraft(draft));
  };
  return html`<section class="review"><h2>${t('settings.what-changes')}</h2>
    ${newer && html`<${Newer} newer=${newer} take=${() => setDraft({ ...draft, base: newer.release })} />`}
    ${
      count
        ? html`<ul class="diff">${changes.map((each) => html`<${Change} key=${each.path} change=${each} />`)}</ul>`
        : html`<p class="quiet">${t('settings.nothing-changes')}</p>`
    }
    ${count > changes.length && html`<p class="quiet">${t('settings.more-changes', count - changes.length)}</p>`}
    ${remarks
      .filter((remark) => !(remark.path in draft.changes))
      .map(
        (remark) => html`<p class=${remark.stops ? 'is-bad' : 'is-warn'}>
      ${remark.path && html`<b><${Plain} text=${labels[remark.path] || remark.path} />:</b> `}${tell(remark.text)}</p>`,
      )}
    ${trials.length > 0 && html`<p class="quiet">${t('settings.ends-trial', trials.map((trial) => trial.release).join(', '))}</p>`}
    <label class="comment">${t('settings.why')}<textarea rows="2" value=${draft.comment}
      onInput=${(event) => setDraft({ ...draft, comment: event.target.value })}></textarea></label>
    <div class="buttons"><button class="main" disabled=${!isReady} onClick=${() => send(0)}>${t('settings.publish', all)}</button>
      <button onClick=${drop}>${t('cancel')}</button></div>
    ${!trials.length && all > FEW && html`<${TryFirst} all=${all} isReady=${isReady} send=${send} />`}
    ${count > 0 && why && html`<p class="quiet" role="status">${t(why, stops)}</p>`}
  </section>`;
}

/** Return the name of the sentence that says why a draft cannot be published yet; empty: it can. */
function whyNot({ canWrite, stops, newer, draft }) {
  if (!canWrite) return 'settings.wait';
  if (newer) return 'settings.newer-first';
  if (stops) return 'settings.stops';
  return draft.comment.trim() ? '' : 'settings.say-why';
}

function TryFirst({ all, isReady, send }) {
  const [typed, setTyped] = useState(String(Math.max(1, Math.round(all / FIRST_SHARE))));
  const some = Number(typed);
  const fits = Number.isInteger(some) && some > 0 && some < all;
  const field = html`<input type="number" min="1" max=${all - 1} value=${typed} aria-label=${t('settings.try-count')}
    aria-invalid=${fits ? undefined : 'true'} onInput=${(event) => setTyped(event.target.value)} />`;
  return html`<p class="try"><button disabled=${!isReady || !fits} onClick=${() => send(some)}>${t('settings.try-first')}</button> ${t(
    'settings.on',
  )} ${field} ${t('settings.of-all', all)}</p>`;
}

/** Somebody else has published meanwhile: what they have changed, and how to put one's own changes on top of it. */
const Newer = ({ newer: { release, author, trouble, changes, both }, take }) => html`<div class="stuck" role="status">
  <p><b>${t('settings.published-meanwhile', author, release)}</b> <${Plain} text=${trouble} /></p>
  <ul class="diff">${changes.map(
    (each) => html`<${Change} key=${each.path} change=${each}>
    ${both.includes(each.path) && html`<p class="is-warn">${t('settings.both')}</p>`}<//>`,
  )}</ul>
  <button class="main" onClick=${take}>${t('settings.on-top')}</button></div>`;
