// Limits that keep typing responsive. Each keystroke highlights the whole text, in time quadratic in a line's length.
const MAX_CHARACTERS = 128 * 1024;
const MAX_LINE_CHARACTERS = 4000;

export const canHighlight = (text) =>
  text.length <= MAX_CHARACTERS && text.split('\n').every((line) => line.length <= MAX_LINE_CHARACTERS);
