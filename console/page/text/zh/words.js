// Helpers for the Chinese texts.
export const number = (n) => new Intl.NumberFormat('zh-CN').format(n);
