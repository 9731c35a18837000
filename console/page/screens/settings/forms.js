// Parts of the dialogs that preview their result while the user fills them in.
import { html, useEffect, useState } from '../../ui.js';
import { Dialog, Plain, explain } from '../../parts.js';
import { t, tell } from '../../text/text.js';

const DEBOUNCE_MS = 150;

export const FORMATS = [
  ['yaml', 'YAML'],
  ['json', 'JSON'],
  ['toml', 'TOML'],
  ['env', '.env'],
  ['properties', '.properties'],
];

/**
 * Call `request(fields)` whenever the fields change, with one request in flight at most. Null fields send nothing.
 * While `isCurrent` is false, `result` and `problem` belong to earlier fields. `problem` is `{ field, text }`.
 */
export function useLiveResult(request, fields) {
  const [attempt, setAttempt] = useState(0);
  const [received, setReceived] = useState({ key: null, result: null, problem: null });
  const [isLoading, setLoading] = useState(false);
  const key = fields && [attempt, ...Object.entries(fields).flat()];
  const isCurrent =
    Boolean(key) && key.length === received.key?.length && key.every((each, i) => each === received.key[i]);
  useEffect(() => {
    if (!key || isCurrent || isLoading) return undefined;
    const timer = setTimeout(async () => {
      setLoading(true);
      setReceived({ key, ...(await outcomeOf(request(fields))) });
      setLoading(false);
    }, DEBOUNCE_MS);
    return () => clearTimeout(timer);
  }, [isCurrent, isLoading, ...(key ?? [null])]);
  const { result = null, problem = null } = key ? received : {};
  return { result, problem, isCurrent, isPending: Boolean(key) && !isCurrent, refresh: () => setAttempt((n) => n + 1) };
}

async function outcomeOf(response) {
  try {
    const result = await response;
    return result.problem
      ? { result: null, problem: { field: result.field, text: tell(result.problem) } }
      : { result, problem: null };
  } catch (error) {
    return { result: null, problem: { field: '', text: explain(error) } };
  }
}

/**
 * A dialog whose body scrolls between its title and `footer`. Only the footer submits, so Enter in a half-filled body
 * publishes nothing. A click outside does not discard what was typed.
 */
export function FormDialog({ title, size = '', close, submit, footer, children }) {
  const onSubmit = (event) => {
    event.preventDefault();
    submit();
  };
  return html`<${Dialog} close=${close} onClick=${null} class="ask-dialog manage ${size}" aria-labelledby="manage-title">
    <h3 id="manage-title"><${Plain} text=${title} /></h3>
      <div class="manage-body">${children}</div>
      <form class="manage-footer" onSubmit=${onSubmit}>${footer}</form><//>`;
}

/** The problem that a live result reports, if any. One that no field can fix comes with a button to retry. */
export const Problem = ({ live: { problem, refresh } }) =>
  problem &&
  html`<p class="is-bad"><${Plain} text=${problem.text} />
    ${!problem.field && html` <button type="button" class="plain" onClick=${refresh}>${t('manage.retry')}</button>`}</p>`;

export const Warnings = ({ warnings = [] }) =>
  warnings.map((text) => html`<p class="is-warn"><${Plain} text=${t('manage.warning', text)} /></p>`);

/** A labeled select. `options` is a list of `[value, text]`. */
export const Select = ({ label, value, options, onChange, isInvalid = false }) =>
  html`<label>${label}<select aria-label=${label} aria-invalid=${isInvalid} value=${value} onChange=${(event) => onChange(event.target.value)}>
    ${options.map(([each, text]) => html`<option key=${each} value=${each}>${text}</option>`)}</select></label>`;

export const TextField = ({ label, value, onInput, isInvalid = false, placeholder = '' }) =>
  html`<label>${label}<input value=${value} placeholder=${placeholder} aria-invalid=${isInvalid} autocomplete="off" spellcheck=${false}
    onInput=${(event) => onInput(event.target.value)} /></label>`;

export const Checkbox = ({ label, checked, onChange }) =>
  html`<label class="manage-check"><input type="checkbox" checked=${checked} onChange=${(event) => onChange(event.target.checked)} />${label}</label>`;
