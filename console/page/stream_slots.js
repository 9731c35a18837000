// A limit on the event streams of all tabs together.
//
// Browsers open at most six HTTP/1.1 connections to a host, and a stream occupies one for as long as it lasts. With
// six streams, no tab could load or save anything. A tab therefore streams only while it holds one of a few slots.
//
// The slots are leases in localStorage, because Web Locks are not available over plain HTTP. If two tabs claim a slot
// at the same time, the last write wins, and the other tab notices when it renews its lease.

const SLOTS = ['stream-1', 'stream-2', 'stream-3'];
const TTL_MS = 10000; // Frees the slot of a tab that crashed

const tabId = crypto.getRandomValues(new Uint32Array(2)).join('-');

/** Return the ID of the tab that holds a slot, or null if the slot is free. */
function holderOf(slot) {
  const [id, renewedAt] = (localStorage.getItem(slot) ?? '').split(' ');
  return Math.abs(Date.now() - Number(renewedAt)) < TTL_MS ? id : null;
}

const ownSlot = () => SLOTS.find((slot) => holderOf(slot) === tabId);

/** Renew this tab's slot or claim a free one. Return false if other tabs hold them all. */
export function holdSlot() {
  const slot = ownSlot() ?? SLOTS.find((each) => holderOf(each) === null);
  if (slot) localStorage.setItem(slot, `${tabId} ${Date.now()}`);
  return Boolean(slot);
}

export function releaseSlot() {
  const slot = ownSlot();
  if (slot) localStorage.removeItem(slot);
}
