// What people have typed and not saved. It waits for them while they look at the past, or at another screen.
import { useState } from './ui.js';

const drafts = new Map();

addEventListener('beforeunload', (event) => drafts.size > 0 && event.preventDefault());

/** Keep the draft of a thing on a screen; null: forget it. */
export function keepDraft(screen, thing, draft) {
  if (draft) drafts.set(`${screen} ${thing}`, draft);
  else drafts.delete(`${screen} ${thing}`);
}

export const draftOf = (screen, thing) => drafts.get(`${screen} ${thing}`) ?? null;

/** Return the draft of a thing, or null, and how to change it. */
export function useDraft(screen, thing) {
  const [, redraw] = useState(0);
  const set = (draft) => {
    keepDraft(screen, thing, draft);
    redraw((n) => n + 1);
  };
  return [draftOf(screen, thing), set];
}
