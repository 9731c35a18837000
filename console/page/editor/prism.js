// The adapter for prism-code-editor, which lays highlighted lines over a real textarea. Loaded when an editor opens.
import { createEditor } from '../vendor/prism-code-editor/index.js';
import { languages, tokenize, tokenizeText } from '../vendor/prism-code-editor/prism/index.js';
import '../vendor/prism-code-editor/prism/languages/json.js';
import '../vendor/prism-code-editor/prism/languages/yaml.js';
import { canHighlight } from './limits.js';

// The limit is part of the grammar because the editor highlights pasted text before it reports the input.
for (const language of ['json', 'yaml']) {
  const grammar = languages[language];
  languages[language] = { [tokenize]: (text) => (canHighlight(text) ? tokenizeText(text, grammar) : [text]) };
}

await new Promise((onload, onerror) => {
  const href = new URL('../vendor/prism-code-editor/layout.css', import.meta.url).href;
  document.head.append(Object.assign(document.createElement('link'), { rel: 'stylesheet', href, onload, onerror }));
});

/** Create an editor inside `parent`. Tab keeps its usual meaning and moves the focus. */
export function mount(parent) {
  const editor = createEditor(parent, { wordWrap: true });
  Object.assign(editor.keyCommandMap, { Enter: keepIndentation, Escape: null }); // Escape would drop the focus
  return editor;
}

function keepIndentation(event, [start], text) {
  if (event.isComposing || event.ctrlKey || event.metaKey || event.altKey) return false;
  const before = text.slice(0, start);
  const [indentation] = before.slice(before.lastIndexOf('\n') + 1).match(/^[ \t]*/);
  // execCommand is the only way to insert text that the browser can undo.
  return indentation !== '' && document.execCommand('insertText', false, `\n${indentation}`);
}

/** Split a line at a 1-based column. Columns count code points, as Python does. */
function splitLine(line, column) {
  const characters = [...line];
  return [characters.slice(0, column - 1).join(''), characters[column - 1] ?? '', characters.slice(column).join('')];
}

/** Mark a line and a column, and return a function that removes the mark. */
export function markPosition(editor, { line, column }) {
  const text = editor.value.split('\n')[line - 1];
  if (text === undefined) return undefined;
  // An invisible copy of the line wraps as the line does, so the mark stays in place at any width.
  const [before, character, after] = splitLine(text, column);
  const copy = Object.assign(document.createElement('div'), { className: 'code-error' });
  copy.append(before, Object.assign(document.createElement('mark'), { textContent: character || ' ' }), after);
  editor.lines[line].append(copy);
  return () => copy.remove();
}

/** Move the caret to a line and a column, and scroll there. */
export function goToPosition(editor, { line, column }) {
  const lines = editor.value.split('\n');
  const [before] = splitLine(lines[line - 1] ?? '', column);
  const offset = [...lines.slice(0, line - 1), before].join('\n').length;
  editor.textarea.setSelectionRange(offset, offset);
  editor.textarea.focus({ preventScroll: true });
  editor.container.querySelector('.code-error mark')?.scrollIntoView({ block: 'nearest' });
}
