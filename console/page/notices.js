// Feedback on actions: a toast for a success, and an alert for an error.
import { html, useEffect, useLayoutEffect, useState } from './ui.js';
import { act } from './connection.js';
import { explain } from './errors.js';
import { t, tell } from './text/text.js';

const TOAST_MS = 9000;

let state = { toast: null, error: null, dialogs: [] };
const subscribers = new Set();

function update(changes) {
  state = { ...state, ...changes };
  for (const subscriber of subscribers) subscriber(state);
}

function useNotices() {
  const [, setSeen] = useState(state);
  useLayoutEffect(() => {
    subscribers.add(setSeen);
    return () => subscribers.delete(setSeen);
  }, []);
  return state;
}

/** Show a success for a few seconds, with an Undo button if `undo` is given. */
export const notify = (text, undo) => update({ toast: { text, undo, id: Date.now() }, error: null });

/** Show an exception until the user dismisses it or starts another action. */
export const notifyError = (error) => update({ toast: null, error });

const dismissError = () => update({ error: null });

/**
 * Run an action to its end, and show the result or the error. Return whether it succeeded. The Undo button calls
 * `runUndo` with the name and the fields of the reverting action.
 */
export async function perform(
  screen,
  name,
  fields,
  runUndo = (action, undoFields) => perform(screen, action, undoFields),
) {
  dismissError();
  try {
    let result = await act(screen, name, fields);
    while (result.rest) {
      notify(tell(result.said));
      result = await act(screen, name, result.rest);
    }
    notify(tell(result.said), result.undo && (() => runUndo(...result.undo)));
    return true;
  } catch (error) {
    // Without a proper response from the console, the action may have run.
    if (['between', 'internal'].includes(error.trouble?.kind))
      notifyError({ trouble: { ...error.trouble, outcome_unknown: true } });
    else notifyError(error);
    return false;
  }
}

const ErrorAlert = ({ error }) => html`<div class="error-alert">
  <p role="alert">${explain(error)}</p><button type="button" onClick=${dismissError}>${t('dismiss')}</button></div>`;

/** The place for errors in a modal dialog, which makes the rest of the page inert. The topmost dialog shows them. */
export function DialogError() {
  const { error, dialogs } = useNotices();
  const [id] = useState(Symbol);
  useLayoutEffect(() => {
    update({ error: null, dialogs: [...state.dialogs, id] });
    return () => update({ dialogs: state.dialogs.filter((each) => each !== id) });
  }, []);
  return error && dialogs.at(-1) === id && html`<${ErrorAlert} error=${error} />`;
}

/** The page's place for toasts, and for errors while no dialog is open. */
export function Notices() {
  const { toast, error, dialogs } = useNotices();
  useEffect(() => {
    if (!toast) return undefined;
    const timer = setTimeout(() => state.toast === toast && update({ toast: null }), TOAST_MS);
    return () => clearTimeout(timer);
  }, [toast]);
  const undo = () => {
    update({ toast: null });
    toast.undo();
  };
  const content =
    toast &&
    html`<div class="notice" key=${toast.id}><span>${toast.text}</span>
      ${toast.undo && html`<button onClick=${undo}>${t('undo')}</button>`}</div>`;
  return html`<div class="notice-place">
    <div aria-live="polite">${content}</div>
    ${error && !dialogs.length && html`<${ErrorAlert} error=${error} />`}
  </div>`;
}
