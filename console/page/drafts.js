// Unsaved edits. They survive while the user views the past or another screen.
import { useState } from './ui.js';

const drafts = new Map();

addEventListener('beforeunload', (event) => drafts.size > 0 && event.preventDefault());

/** Store the draft of an item on a screen, or discard it if `draft` is null. */
export function keepDraft(screen, thing, draft) {
  if (draft) drafts.set(`${screen} ${thing}`, draft);
  else drafts.delete(`${screen} ${thing}`);
}

export const draftOf = (screen, thing) => drafts.get(`${screen} ${thing}`) ?? null;

/** Return an item's draft, or null, and a setter. */
export function useDraft(screen, thing) {
  const [, rerender] = useState(0);
  const set = (draft) => {
    keepDraft(screen, thing, draft);
    rerender((n) => n + 1);
  };
  return [draftOf(screen, thing), set];
}
