export default {
  'find.what': '配置、键或服务',
  'find.results': '结果',
  'find.type': '请输入名称的一部分。',
  'find.looked': (found, looked, count, isDone, isFull) =>
    `${isFull ? `找到超过 ${found} 个` : found === '0' ? '没有找到' : `找到 ${found} 个`}。${isDone && !isFull ? `已查看所有配置、服务和成员，以及全部 ${count} 个键的名称` : `已查看配置、服务和成员，以及 ${count} 个键名中的 ${looked} 个`}。`,
  'find.looking': '正在查找…',
};
