// Translation and formatting. Python sends a sentence as a key and its values, and en.js and zh.js have the texts.
// A text with values is a function, so each language can use its own word order and plurals.
import en from './en.js';
import zh from './zh.js';
import { gapOf, now, timeOf } from '../time/clock.js';

const TEXTS = { en, zh };
const browserLanguage = () => (navigator.language.startsWith('zh') ? 'zh' : 'en');

export let language = localStorage.getItem('language') || browserLanguage();

export function setLanguage(next) {
  language = next;
  localStorage.setItem('language', next);
  document.documentElement.lang = next === 'zh' ? 'zh-Hans' : 'en';
}
document.documentElement.lang = language === 'zh' ? 'zh-Hans' : 'en';

/** Return the text for a key in the current language. */
export function t(name, ...values) {
  const text = TEXTS[language][name] ?? en[name];
  return typeof text === 'function' ? text(...values) : (text ?? name);
}

/** Translate a sentence from Python, such as `["keys.count", 7]`, and format the times in it. */
export const tell = (sentence) => (sentence?.length ? t(sentence[0], ...sentence.slice(1).map(formatValue)) : '');

function formatValue(value) {
  const isTime = typeof value === 'object' && value !== null && ('revision' in value || 'time' in value);
  if (!isTime) return value;
  return value.exactly && isTimed(value) ? t('with-revision', ago(value), number(value.revision)) : ago(value);
}

const locale = () => (language === 'zh' ? 'zh-CN' : 'en-US');

export const number = (n) => new Intl.NumberFormat(locale()).format(n);

export const span = (n, unit) =>
  new Intl.NumberFormat(locale(), { style: 'unit', unit, unitDisplay: 'short' }).format(n);

export const names = (list) => new Intl.ListFormat(locale(), { type: 'conjunction' }).format(list);

export function size(bytes) {
  const units = ['byte', 'kilobyte', 'megabyte', 'gigabyte'];
  const power = Math.min(3, Math.floor(Math.log2(Math.max(bytes, 1)) / 10));
  const amount = bytes / 1024 ** power;
  return new Intl.NumberFormat(locale(), {
    style: 'unit',
    unit: units[power],
    unitDisplay: power ? 'short' : 'long',
    maximumFractionDigits: amount < 10 && power ? 1 : 0,
  }).format(amount);
}

/** Format a moment's time of day, with the date unless it is today. Without a known time, format its revision. */
export function clock(moment, seconds = false) {
  const time = timeOf(moment);
  if (time === null) return t('at-revision', number(moment.revision ?? moment));
  const isOtherDay = new Date(time).toDateString() !== new Date(now()).toDateString();
  return new Intl.DateTimeFormat(locale(), {
    hour: 'numeric',
    minute: '2-digit',
    ...(seconds && { second: '2-digit' }),
    ...(isOtherDay && { day: 'numeric', month: 'short' }),
  }).format(time);
}

/** @type {[Intl.RelativeTimeFormatUnit, number, number][]} each unit, its length, and the age up to which it is used, in seconds */
const UNITS = [
  ['second', 1, 59.5],
  ['minute', 60, 5400],
  ['hour', 3600, 129600],
  ['day', 86400, Infinity],
];

/** Return whether a moment's time is known, at least as a range. */
export const isTimed = (moment) => timeOf(moment) !== null || gapOf(moment) !== null;

/** Format a moment as "4 minutes ago", as a range of times, or as a revision, depending on what is known. */
export function ago(moment) {
  const gap = gapOf(moment);
  if (gap) {
    const [start, end] = gap.map((time) => clock({ time }));
    return start === end ? t('at-time', start) : t('between', start, end);
  }
  const time = timeOf(moment);
  if (time === null) return t('at-revision', number(moment.revision ?? moment));
  const seconds = Math.max(0, (now() - time) / 1000);
  if (seconds < 4) return t('just');
  const [unit, length] = UNITS.find(([, , below]) => seconds < below);
  return new Intl.RelativeTimeFormat(locale()).format(-Math.round(seconds / length), unit);
}
