// Translations of the messages in syntax.py, by cause. Rare parser errors have no cause and stay in English.
const CAUSES = {
  'too-large': '文本过长，无法检查语法',
  'too-deep': '嵌套层级过深，无法检查语法',
  'unclosed-string': '字符串缺少结束引号',
  'bad-escape': '无效的转义序列',
  'control-character': '此处不允许控制字符',
  'expected-value': '此处应为一个值；字符串需使用双引号',
  'expected-name': '此处应为用双引号括起的属性名',
  'expected-colon': '缺少“:”或其后的空格',
  'expected-comma': '缺少“,”或右括号',
  'extra-data': '值结束后还有多余内容',
  'trailing-comma': 'JSON 不允许末尾逗号',
  comment: 'JSON 不允许注释',
  'not-a-number': 'JSON 不允许 NaN 和 Infinity',
  'unexpected-colon': '此处不应出现“:”；请检查缩进和上一行，或给值加上引号',
  indentation: '此处内容不符合所在的块；请检查缩进和引号',
  tab: '缩进必须使用空格，不能使用制表符',
  'reserved-character': '以该字符开头的字符串必须加引号',
  'undefined-alias': '别名没有对应的锚点；以“*”开头的字符串必须加引号',
  'duplicate-key': '键重复',
  'unknown-version': 'YAML 版本必须是 1.1 或 1.2',
};

export default {
  'editor.position': (line, column) => `第 ${line} 行，第 ${column} 列`,
  'editor.problem': ({ cause, message }) => `：${CAUSES[cause] ?? message}`,
  'editor.no-highlighting': '文本或其中某一行过长，已关闭语法高亮。',
  'editor.not-loaded': '代码编辑器加载失败，已改用纯文本框。刷新页面可重试。',
  'diff.spaces': (count) => `末尾有 ${count} 个空格`,
  'diff.tabs': (count) => `末尾有 ${count} 个制表符`,
  'diff.returns': (count) => `${count} 个回车符`,
  'diff.newline': '换行符',
};
