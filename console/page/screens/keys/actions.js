// Every write on the Keys screen, including Undo, goes through `run`: review, confirm if needed, apply.
import { html, render } from '../../ui.js';
import { wordOf } from '../../confirm.js';
import { act } from '../../connection.js';
import { notify, notifyError, perform } from '../../parts.js';
import { t } from '../../text/text.js';
import { ReviewDialog, changesLeases, isRisky } from './review.js';

const SLOW_MS = 1500;

let isConfirming = false;

/** Ask the server what an action would do. Throws `RequestError`. */
export async function reviewOf(action, fields) {
  const timer = setTimeout(() => notify(t('keys.reviewing')), SLOW_MS);
  try {
    return await act('keys', 'review', { action, fields });
  } finally {
    clearTimeout(timer);
  }
}

/**
 * Run an action and report its result. Returns whether it was applied.
 * A caller that has fetched the `review` itself passes it on.
 */
export async function run(place, action, fields, review = null) {
  if (isConfirming) return false; // A double click must not open two dialogs.
  isConfirming = true;
  let choices = null;
  try {
    choices = await confirm(wordOf(place), action, review ?? (await reviewOf(action, fields)));
  } catch (error) {
    notifyError(error);
  }
  isConfirming = false;
  return choices !== null && apply(place, action, { ...fields, ...choices });
}

/** Apply a confirmed action, and offer an Undo that is reviewed too. Returns whether it was applied. */
export const apply = (place, action, fields) =>
  perform('keys', action, fields, (undoAction, undoFields) => run(place, undoAction, undoFields));

/** Resolve to the fields with the user's choices, or to null if the user cancels. */
async function confirm(word, action, review) {
  const mayBeUnexpected = isRisky(review) || review.is_partial || (action === 'restore' && changesLeases(review));
  if (!mayBeUnexpected && !(review.is_destructive && (word || action === 'delete'))) return {};
  // A notice's Undo button outlives the Keys screen, so the dialog has its own root.
  const root = document.body.appendChild(document.createElement('div'));
  root.className = 'dialog-root';
  const choices = await new Promise((resolve) =>
    render(html`<${ReviewDialog} action=${action} review=${review} word=${word} resolve=${resolve} />`, root),
  );
  root.querySelector('dialog').close(); // The page is inert, and cannot take the focus back, until then.
  render(null, root);
  root.remove();
  return choices;
}
