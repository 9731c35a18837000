// Messages for errors. Python names the cause (see errors.py), and text/*/errors.js has the wording.
import { t, tell } from './text/text.js';

const CONNECTION_KINDS = ['away', 'between', 'sign-on'];
const TRANSIENT_CAUSES = ['no-leader', 'rate-limited', 'proxy-rate-limited', 'watch-canceled', 'history-lost'];

/** Return whether the page has lost its connection to etcd or to the console, which makes the view stale. */
export const isConnectionLoss = (trouble) => CONNECTION_KINDS.includes(trouble?.kind);

/** Return whether a read may succeed later without the user doing anything. */
export const isTransient = (trouble) =>
  ['away', 'between'].includes(trouble?.kind) || TRANSIENT_CAUSES.includes(trouble?.cause);

/**
 * Return the message for a `RequestError`, for `{ trouble }`, or for any other exception: the cause, the fix and the
 * server's own words. Set `isRetrying` only if the caller repeats the request.
 */
export function explain(error, { isRetrying = false } = {}) {
  if (error.cannot) return tell(error.cannot);
  const { cause, text, outcome_unknown: isOutcomeUnknown } = error.trouble ?? { cause: 'page', text: String(error) };
  const sentences = [
    t(`error.${cause}`),
    isOutcomeUnknown && t(cause === 'no-space' ? 'error.last-write' : 'error.outcome-unknown'),
    isRetrying && isTransient(error.trouble) && t('error.retrying'),
  ];
  return t('error.format', sentences.filter(Boolean), text);
}
