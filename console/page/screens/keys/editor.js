// Changes a value by hand. What somebody has typed is never lost, whoever else writes meanwhile.
import { html, useEffect, useRef, useState } from '../../ui.js';
import { act } from '../../connection.js';
import { Lines } from '../../diff.js';
import { perform } from '../../parts.js';
import { t } from '../../text/text.js';

const PAUSE_MS = 150;

/** Return what Python finds to be changed so far; null: nothing, or it is not known yet. */
function useDifference({ before, text }) {
  const [found, setFound] = useState(null);
  useEffect(() => {
    if (text === before) return setFound(null);
    let isOld = false;
    const timer = setTimeout(async () => {
      const lines = await act('keys', 'difference', { before, after: text }).catch(() => null); // the page says what is wrong
      if (!isOld && lines) setFound(lines);
    }, PAUSE_MS);
    return () => {
      isOld = true;
      clearTimeout(timer);
    };
  }, [before, text]);
  return found;
}

const isJson = (text) => {
  try {
    return typeof JSON.parse(text) === 'object';
  } catch {
    return false;
  }
};

/** A draft has its `text`, the text `before`, and the revision `known` that has made that one; 0: there was none. */
export function Editor({ view, draft, write, canWrite }) {
  const { name, value } = view;
  const field = useRef();
  const difference = useDifference(draft);
  useEffect(() => field.current.focus(), []);
  const present = value ? view.revision : 0;
  const isOld = present !== draft.known;
  const save = async () => {
    if (await perform('keys', 'save', { name, value: draft.text, known: draft.known })) write(null);
  };
  return html`<textarea ref=${field} class="value-text" aria-label=${t('keys.value')} rows=${Math.min(20, draft.text.split('\n').length + 2)} value=${draft.text}
      onInput=${(event) => write({ ...draft, text: event.target.value })} spellcheck=${false}></textarea>
    ${isJson(draft.before) && !isJson(draft.text) && html`<p class="is-warn" role="status">${t('keys.no-json')}</p>`}
    <div class="typed">${
      difference?.length
        ? html`<${Lines} lines=${difference} label=${t('keys.what-changed')} />`
        : html`<p class="value-text quiet">${t('keys.no-difference')}</p>`
    }</div>
    ${
      isOld &&
      html`<div class="bar left" role="status"><p class="is-warn">${t(value ? 'keys.meanwhile' : 'keys.deleted-meanwhile')}</p>
      <button onClick=${() => write({ ...draft, before: value?.text ?? '', known: present })}>${t('keys.take-theirs')}</button></div>`
    }
    <div class="bar left"><button class="main" disabled=${!canWrite || isOld || (draft.text === draft.before && draft.known > 0)} onClick=${save}>${t('save')}</button>
      <button onClick=${() => write(null)}>${t('cancel')}</button></div>`;
}
