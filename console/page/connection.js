// Requests to the console's API. All URLs are relative, so the page works under any path.

/** Dispatches `done` after each successful POST, so that a polling tab can refresh at once. */
export const posts = new EventTarget();

/** Return the URL of a screen's view, or of the data called `name`. */
export function address(screen, name, thing = '', at = null, options = {}) {
  const query = new URLSearchParams({ thing, ...options });
  if (at?.revision) query.set('at', at.revision);
  if (at?.time) query.set('time', at.time);
  return `api/${screen}${name ? `/${name}` : ''}?${query}`;
}

/**
 * A failed request. `trouble` is an error as described in errors.py. `cannot` is a sentence that says why an action
 * was rejected. Pass the exception to `explain` for a message.
 */
class RequestError extends Error {
  constructor(body) {
    super(body.trouble?.text ?? 'rejected');
    this.trouble = body.trouble;
    this.cannot = body.cannot;
  }
}

export const CONSOLE_UNREACHABLE = { kind: 'between', cause: 'console-unreachable', text: '' };

/** The kind and the cause of the responses that have no JSON body. */
const BY_STATUS = {
  0: ['sign-on', 'signed-out'], // A redirect, which only a sign-on in front of the console sends
  401: ['sign-on', 'signed-out'],
  403: ['sign-on', 'signed-out'],
  404: ['wrong', 'not-found'],
  405: ['denied', 'read-only'],
  413: ['wrong', 'body-too-large'],
  429: ['refused', 'proxy-rate-limited'],
  500: ['internal', 'internal'],
};

function describeResponse({ status, headers }) {
  const text = status ? `HTTP ${status}` : '';
  const gateCause = headers.get('Pinwheel-Cause');
  if (gateCause) return { kind: 'wrong', cause: gateCause, text };
  const [kind, cause] = BY_STATUS[status] ?? [CONSOLE_UNREACHABLE.kind, CONSOLE_UNREACHABLE.cause];
  return { kind, cause, text };
}

function parseBody(text) {
  try {
    return text ? JSON.parse(text) : {};
  } catch {
    return null; // For example, a proxy's error page
  }
}

/** Fetch JSON. Throws `RequestError` for every failure, unless the caller's signal aborted the request. */
export async function read(url, options) {
  let response;
  let body;
  try {
    response = await fetch(url, { redirect: 'manual', ...options });
    body = parseBody(await response.text());
  } catch (error) {
    throw error.name === 'AbortError' ? error : new RequestError({ trouble: CONSOLE_UNREACHABLE });
  }
  if (response.ok && body) return body;
  throw new RequestError(body?.trouble || body?.cannot ? body : { trouble: describeResponse(response) });
}

/** Run an action or a preview. Throws `RequestError`. A failed request is never retried. */
export async function act(screen, name, fields) {
  const result = await read(`api/${screen}${name ? `/${name}` : ''}`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(fields),
  });
  posts.dispatchEvent(new Event('done'));
  return result;
}
