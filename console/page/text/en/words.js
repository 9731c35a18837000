// Helpers for the English texts.
export const number = (n) => new Intl.NumberFormat('en-US').format(n);
export const many = (n, one, more = `${one}s`) => `${number(n)} ${n === 1 ? one : more}`;
export const capital = (name) => name.charAt(0).toUpperCase() + name.slice(1);
export const and = (list, last = 'and') =>
  list.length > 1 ? `${list.slice(0, -1).join(', ')} ${last} ${list.at(-1)}` : `${list[0]}`;
export const are = (list) => `${capital(and(list))} ${list.length > 1 ? 'are' : 'is'}`;
export const WORDS = [
  'no',
  'one',
  'two',
  'three',
  'four',
  'five',
  'six',
  'seven',
  'eight',
  'nine',
  'ten',
  'eleven',
  'twelve',
];
export const inWords = (n) => WORDS[n] ?? `${n}`;
export const capitalWords = (n) => inWords(n).replace(/^./, (letter) => letter.toUpperCase());
