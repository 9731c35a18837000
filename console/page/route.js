// Every view has a URL. #/keys/shop/banner.json?at=5117000&with=before has a screen, an item, a moment and an option.

/** Parse the page's URL. */
export function readRoute() {
  const [path, query] = location.hash.slice(2).split('?');
  const [screen, ...rest] = path.split('/').map(decodeSegment);
  const { at, time, ...options } = Object.fromEntries(new URLSearchParams(query));
  return { screen, thing: rest.join('/'), at: momentOf(parseNumber(at), parseNumber(time)), options };
}

/** Decode a path segment. In a URL typed by hand, a stray % is taken literally. */
function decodeSegment(part) {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

const parseNumber = (text) => (/^\d{1,15}$/.test(text) ? Number(text) : 0);
const momentOf = (revision, time) =>
  revision || time ? { ...(revision && { revision }), ...(time && { time }) } : null;

/** Return the URL of a view. */
export function href(screen, thing = '', at = null, options = {}) {
  const query = new URLSearchParams(Object.entries(options).filter(([, value]) => value));
  if (at?.revision) query.set('at', String(at.revision));
  if (at?.time) query.set('time', String(Math.round(at.time)));
  const path = [screen, ...(thing ? thing.split('/') : [])].map(encodeURIComponent).join('/');
  return `#/${path}${query.size ? `?${query}` : ''}`;
}
