export default {
  'confirm.word': (word) => `This is a production cluster. Type ${word} to confirm.`,
  'secret.reveal': 'Reveal',
  'secret.reveal-name': (name) => `Reveal ${name}`,
  'secret.hide': 'Hide',
  'secret.hide-name': (name) => `Hide ${name}`,
};
