// Creating a key and editing a value. A draft survives navigation and concurrent changes.
import { html, useEffect, useState } from '../../ui.js';
import { Confirm } from '../../confirm.js';
import { act } from '../../connection.js';
import { Lines } from '../../diff.js';
import { draftOf, keepDraft } from '../../drafts.js';
import { CodeEditor, useSyntaxProblem } from '../../editor/editor.js';
import { explain, notifyError } from '../../parts.js';
import { t } from '../../text/text.js';
import { run } from './actions.js';
import { FormDialog, NameField } from './form.js';
import { DEFAULT_TTL, NO_TTL, TtlField, secondsOf } from './ttl.js';

const DEBOUNCE_MS = 150;

/** Return a new draft. `before` is the value that it started from, and `known` that value's revision, or 0 for a new key. */
export function draftFor({ value = null, revision = 0, lease = '' }) {
  const text = value?.text ?? '';
  return { text, before: text, known: value ? revision : 0, ttl: NO_TTL, isLeased: Boolean(lease) };
}

/** Ask for the name of a new key, and open the editor for its value. */
export function NewKey({ prefix, close, go }) {
  const [name, setName] = useState(prefix);
  const [problem, setProblem] = useState('');
  const submit = async () => {
    try {
      const found = await act('keys', 'new-name', { folder: prefix, typed: name });
      if (found.exists) return setProblem(t('keys.exists', found.name));
      if (!draftOf('keys', found.name)) keepDraft('keys', found.name, { ...draftFor({}), lock: found.lock });
      close();
      go('keys', found.name);
    } catch (error) {
      setProblem(explain(error));
    }
  };
  return html`<${FormDialog} title=${t('keys.new-title')} action=${t('keys.continue')} isReady=${name !== '' && !name.endsWith('/')} close=${close} submit=${submit}>
    <${NameField} label=${t('keys.name')} value=${name} onInput=${setName} />
    <p class=${problem ? 'is-warn' : 'quiet'} role="status">${problem || t('keys.name-hint')}</p>
  <//>`;
}

/** Return the latest response of a preview of the draft, or null before the first one. */
function usePreview(preview, name, { before, text }) {
  const [response, setResponse] = useState(null);
  useEffect(() => {
    let isStale = false;
    const timer = setTimeout(async () => {
      // The screen reports a lost connection.
      const found = await act('keys', preview, { name, before, after: text }).catch(() => null);
      if (!isStale && found) setResponse(found);
    }, DEBOUNCE_MS);
    return () => {
      isStale = true;
      clearTimeout(timer);
    };
  }, [before, text]);
  return response;
}

/** Check a draft now. The live check lags behind the typing, so it could miss the last mistake. */
async function checkSyntax(name, { before, text }) {
  const { language } = await act('keys', 'language', { name, before, after: text });
  const { problem } = await act('keys', 'syntax', { text, language });
  return problem && { language, problem };
}

export function Editor({ view, draft, setDraft, canWrite, place }) {
  const { name, value } = view;
  const diff = usePreview('difference', name, draft);
  const language = usePreview('language', name, draft)?.language ?? 'text';
  const { problem } = useSyntaxProblem(draft.text, language);
  const [warning, setWarning] = useState(null);
  const [isSaving, setSaving] = useState(false);
  const isNew = draft.known === 0;
  const isChanged = draft.text !== draft.before;
  const hasConflict = (value ? view.revision : 0) !== draft.known;
  const ttl = isNew && draft.ttl.amount ? secondsOf(draft.ttl) : 0;
  const save = async (isConfirmed) => {
    setSaving(true);
    try {
      const found = isConfirmed ? null : await checkSyntax(name, draft);
      if (found) setWarning(found);
      else if (await run(place, 'save', { name, value: draft.text, known: draft.known, ttl })) setDraft(null);
    } catch (error) {
      notifyError(error);
    }
    setSaving(false);
  };
  // A key that expired during the edit must not become permanent by default.
  const rebase = () => setDraft({ ...draftFor(view), text: draft.text, ttl: draft.isLeased ? DEFAULT_TTL : draft.ttl });
  const canSave = canWrite && !isSaving && !hasConflict && ttl !== null && (isNew || isChanged);
  return html`${isNew && draft.lock && html`<p class="key-owner">${t('keys.blocks-lock', draft.lock)}</p>`}
    <${CodeEditor} value=${draft.text} onInput=${(text) => setDraft({ ...draft, text })} language=${language} label=${t('keys.value')} problem=${problem} focus />
    ${
      isNew
        ? html`<${TtlField} label=${t('keys.ttl-optional')} ttl=${draft.ttl} onInput=${(next) => setDraft({ ...draft, ttl: next })} />`
        : html`<div class="typed">${
            isChanged && diff?.length
              ? html`<${Lines} lines=${diff} label=${t('keys.diff')} />`
              : html`<p class="value-text quiet">${t('keys.no-changes')}</p>`
          }</div>`
    }
    ${!isNew && isChanged && diff?.at(-1)?.[0] === ' ' && html`<p class="quiet">${t('keys.diff-truncated', diff.length - 1)}</p>`}
    ${
      hasConflict &&
      !isSaving &&
      html`<div class="bar left wrap" role="status"><p class="is-warn">${t(value ? 'keys.conflict' : 'keys.conflict-deleted')}</p>
      <button onClick=${rebase}>${t(value ? 'keys.rebase' : 'keys.rebase-deleted')}</button></div>`
    }
    <div class="bar left"><button class="main" disabled=${!canSave} onClick=${() => save(false)}>${t('save')}</button>
      <button onClick=${() => setDraft(null)}>${t('cancel')}</button></div>
    ${warning && html`<${SyntaxWarning} ...${warning} close=${() => setWarning(null)} yes=${() => save(true)} />`}`;
}

const UNCHECKED = ['too-large', 'too-deep'];

const SyntaxWarning = ({ language, problem, close, yes }) =>
  html`<${Confirm} title=${t(UNCHECKED.includes(problem.cause) ? 'keys.unchecked-title' : 'keys.invalid-title', language.toUpperCase())} action=${t('keys.save-anyway')} close=${close} yes=${yes}>
    <p class="is-bad">${t('editor.position', problem.line, problem.column)}${t('editor.problem', problem)}</p>
    <p>${t('keys.invalid-effect')}</p><//>`;
