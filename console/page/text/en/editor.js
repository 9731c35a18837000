export default {
  'editor.position': (line, column) => `Line ${line}, column ${column}`,
  'editor.problem': ({ message }) => `: ${message}`,
  'editor.no-highlighting': 'Highlighting is off because the text or one of its lines is too long.',
  'editor.not-loaded': 'The code editor failed to load, so this is a plain text field. Reload the page to retry.',
  'diff.spaces': (count) => (count === 1 ? '1 trailing space' : `${count} trailing spaces`),
  'diff.tabs': (count) => (count === 1 ? '1 trailing tab' : `${count} trailing tabs`),
  'diff.returns': (count) => (count === 1 ? 'carriage return' : `${count} carriage returns`),
  'diff.newline': 'newline',
};
