// What the page says. Python sends a sentence as its name and values; en.js and zh.js have the words.
// A text may be a function of the values, where a language needs to build a sentence.
import en from './en.js';
import zh from './zh.js';
import { gapOf, now, timeOf } from '../time/clock.js';

const all = { en, zh };
const preferred = () => (navigator.language.startsWith('zh') ? 'zh' : 'en');

export let language = localStorage.getItem('language') || preferred();

export function speak(next) {
  language = next;
  localStorage.setItem('language', next);
  document.documentElement.lang = next === 'zh' ? 'zh-Hans' : 'en';
}
document.documentElement.lang = language === 'zh' ? 'zh-Hans' : 'en';

/** Return the text of a name. */
export function t(name, ...values) {
  const text = all[language][name] ?? en[name];
  return typeof text === 'function' ? text(...values) : (text ?? name);
}

/** Return a sentence of Python's: `["keys.count", 7]`. Times in it become words. */
export const tell = (sentence) => (sentence?.length ? t(sentence[0], ...sentence.slice(1).map(inWords)) : '');

function inWords(value) {
  const isTime = typeof value === 'object' && value !== null && ('revision' in value || 'time' in value);
  if (!isTime) return value;
  return value.exactly && isTimed(value) ? t('with-revision', ago(value), number(value.revision)) : ago(value);
}
const locale = () => (language === 'zh' ? 'zh-CN' : 'en-GB');

export const number = (n) => new Intl.NumberFormat(locale()).format(n);

export const span = (n, unit) =>
  new Intl.NumberFormat(locale(), { style: 'unit', unit, unitDisplay: 'short' }).format(n).replace('mins', 'min');

export const names = (list) => new Intl.ListFormat(locale(), { type: 'conjunction' }).format(list);

export function size(bytes) {
  const units = ['byte', 'kilobyte', 'megabyte', 'gigabyte'];
  const power = Math.min(3, Math.floor(Math.log2(Math.max(bytes, 1)) / 10));
  const amount = bytes / 1024 ** power;
  return new Intl.NumberFormat(locale(), {
    style: 'unit',
    unit: units[power],
    unitDisplay: 'short',
    maximumFractionDigits: amount < 10 && power ? 1 : 0,
  }).format(amount);
}

/** Return the time of day, with the day if it was another one; of a revision without a time its number. */
export function clock(moment, seconds = false) {
  const time = timeOf(moment);
  if (time === null) return t('at-revision', number(moment.revision ?? moment));
  const isFar = new Date(time).toDateString() !== new Date(now()).toDateString();
  return new Intl.DateTimeFormat(locale(), {
    hour: '2-digit',
    minute: '2-digit',
    ...(seconds && { second: '2-digit' }),
    ...(isFar && { weekday: 'short', day: 'numeric', month: 'short' }),
  }).format(time);
}

/** @type {[Intl.RelativeTimeFormatUnit, number, number][]} the unit, its seconds, and up to which age it is used */
const UNITS = [
  ['second', 1, 59.5],
  ['minute', 60, 5400],
  ['hour', 3600, 129600],
  ['day', 86400, Infinity],
];

/** Whether `ago` says something about the time of a moment. */
export const isTimed = (moment) => timeOf(moment) !== null || gapOf(moment) !== null;

/** Return how long ago something was: "4 minutes ago", or between which times; else its revision. */
export function ago(moment) {
  const gap = gapOf(moment);
  if (gap) return t('between', ...gap.map((time) => clock({ time })));
  const time = timeOf(moment);
  if (time === null) return t('at-revision', number(moment.revision ?? moment));
  const seconds = Math.max(0, (now() - time) / 1000);
  if (seconds < 4) return t('just');
  const [unit, length] = UNITS.find(([, , below]) => seconds < below);
  return new Intl.RelativeTimeFormat(locale()).format(-Math.round(seconds / length), unit);
}
