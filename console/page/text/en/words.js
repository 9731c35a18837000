// Helpers for the English texts.
export const number = (n) => new Intl.NumberFormat('en-US').format(n);
export const many = (n, one, more = `${one}s`) => `${number(n)} ${n === 1 ? one : more}`;
export const and = (list, last = 'and') =>
  list.length > 1 ? `${list.slice(0, -1).join(', ')} ${last} ${list.at(-1)}` : `${list[0]}`;
