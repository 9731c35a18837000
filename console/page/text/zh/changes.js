const stretch = (seconds) =>
  seconds >= 3600 ? '1 小时' : seconds >= 90 ? ` ${Math.round(seconds / 60)} 分钟` : ` ${Math.max(seconds, 2)} 秒`;
const DONE = { created: '新建', changed: '修改', deleted: '删除' };
const happened = (what, keys, times) =>
  !keys
    ? `${times} 次变更`
    : keys > 1
      ? `${DONE[what]}了 ${keys} 个键`
      : times > 1
        ? `${DONE[what]} ${times} 次`
        : `已${DONE[what]}`;
const rate = (n) =>
  n >= 60
    ? `每秒 ${Math.round(n / 60)} 次`
    : n >= 1
      ? `每分钟 ${Math.round(n)} 次`
      : `每小时 ${Math.max(1, Math.round(n * 60))} 次`;

export default {
  'changes.reading': '正在查找最近的变更…',
  'changes.without': '持续变化的键汇总在下方。',
  'changes.lately': (n, seconds, past) =>
    `${past ? '在那之前的' : '最近'}${stretch(seconds)}${n ? `有 ${n} 次变更` : '没有变更'}。`,
  'changes.since': (n, since, past) =>
    `${past ? `从修订版本 ${since} 到 ${past} ` : `自修订版本 ${since} 以来`}${n ? `有 ${n} 次变更` : '没有变更'}。`,
  'changes.happened': happened,
  'changes.mark': (name, ...what) => `${name}：${happened(...what)}`,
  'changes.only': '按键名筛选',
  'changes.pause': '暂停',
  'changes.go-on': '继续',
  'changes.new': (n) => `${n} 次新变更`,
  'changes.list': '变更，最新的在前',
  'changes.earlier': '更早',
  'changes.none': '没有匹配的变更。',
  'changes.shown': (n, all) => `共 ${all} 次，显示最近 ${n} 次。`,
  'changes.looked': (when) => `列表从 ${when}开始。拖动时间线可查看更早的变更。`,
  'changes.steady': '持续变化：',
  'changes.rate': rate,
};
