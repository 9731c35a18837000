// Every view has an address: #/keys/shop/banner.json?at=5117000&with=before is a screen, a thing, a moment and options.

/** Return the parts of the page's address. */
export function readRoute() {
  const [path, query] = location.hash.slice(2).split('?');
  const [screen, ...rest] = path.split('/').map(decoded);
  const { at, time, ...options } = Object.fromEntries(new URLSearchParams(query));
  return { screen, thing: rest.join('/'), at: momentOf(whole(at), whole(time)), options };
}

/** People type addresses, too, and their % stands for itself. */
function decoded(part) {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

const whole = (text) => (/^\d{1,15}$/.test(text) ? Number(text) : 0);
const momentOf = (revision, time) =>
  revision || time ? { ...(revision && { revision }), ...(time && { time }) } : null;

/** Return the address of a view. */
export function href(screen, thing = '', at = null, options = {}) {
  const query = new URLSearchParams(Object.entries(options).filter(([, value]) => value));
  if (at?.revision) query.set('at', String(at.revision));
  if (at?.time) query.set('time', String(Math.round(at.time)));
  const path = [screen, ...(thing ? thing.split('/') : [])].map(encodeURIComponent).join('/');
  return `#/${path}${query.size ? `?${query}` : ''}`;
}
