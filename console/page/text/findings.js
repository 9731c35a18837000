// Translation of the doctor's findings. Python sends the English text with its template and arguments.
import { language, names, number } from './text.js';
import zh from './findings.zh.js';

/** Translate a `{ text, template, values }` object, or one of its arguments. */
export function translated(message) {
  if (Array.isArray(message)) return names(message.map(translated));
  if (typeof message === 'number') return number(message);
  const template = language === 'zh' && zh[message.template];
  if (!template) return message.text ?? message;
  return template.replace(/\{(\w+)[^}]*\}/g, (_, name) => translated(message.values[name]));
}
