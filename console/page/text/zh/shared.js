export default {
  'confirm.word': (word) => `这是生产集群。请输入 ${word} 以确认。`,
  'secret.reveal': '显示',
  'secret.reveal-name': (name) => `显示 ${name}`,
  'secret.hide': '隐藏',
  'secret.hide-name': (name) => `隐藏 ${name}`,
};
