export default {
  'editor.position': (line, column) => `Line ${line}, column ${column}`,
  'editor.problem': ({ message }) => `: ${message}`,
  'editor.no-highlighting': 'Highlighting is off because the text or one of its lines is too long.',
  'editor.not-loaded': 'The code editor failed to load, so this is a plain text field. Reload the page to retry.',
};
