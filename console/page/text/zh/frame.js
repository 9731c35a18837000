import errors from './errors.js';
import { number } from './words.js';

export default {
  ...errors,

  // Header
  back: '回到现在',
  find: '查找',
  dark: '深色',
  light: '浅色',
  demo: '演示',
  'demo.about': '演示中的故障是人为安排的：大约每分钟停止一个成员。',
  production: '生产环境',
  'read-only': '只读',
  screens: '页面',
  overview: '概览',
  settings: '配置',
  keys: '键',
  services: '服务',
  changes: '变更',
  locks: '锁',
  client: '客户端',
  users: '用户',

  // Common buttons and states
  waiting: '加载中…',
  partly: '您的 etcd 用户只能读取部分键，此页面的内容可能不完整。',
  again: '重试',
  dismiss: '关闭',
  undo: '撤销',
  edit: '编辑',
  save: '保存',
  cancel: '取消',

  // Times and revisions
  now: '现在',
  just: '刚刚',
  revision: '修订版本',
  'at-revision': (revision) => `修订版本 ${revision} 时`,
  'with-revision': (when, revision) => `${when}（修订版本 ${revision}）`,
  'at-time': (time) => `${time} `,
  between: (start, end) => `${start} 至 ${end} 之间`,

  // Timeline
  timeline: '时间线',
  'timeline.collapse': '收起时间线',
  'timeline.expand': '展开时间线',
  'timeline.hint': '拖动时间线查看历史',
  'timeline.previous': '上一次变更',
  'timeline.next': '下一次变更',
  'timeline.unknown-time': '时间未知',
  'timeline.start': '历史起点',
  'timeline.start-revision': (revision) => `历史始于修订版本 ${revision}`,
  'timeline.loading': (percent) => `正在加载历史：${percent}%`,
  'timeline.truncated': (revision) => `变更过多，仅显示修订版本 ${revision} 之后的部分`,
  'timeline.stale-since': (when) => `最后更新于 ${when}`,
  'timeline.polling': '轮询',
  'timeline.polling-why': '此标签页没有实时连接，每 2 秒刷新一次，通常是因为打开的标签页过多。',
  lost: '连接中断',
  leaderless: '无领导者',

  // Changes to keys, as marks on the timeline
  'change.created': '已创建',
  'change.changed': '已修改',
  'change.deleted': '已删除',
  'change.created-many': (n) => `创建了 ${number(n)} 个键`,
  'change.changed-many': (n) => `修改了 ${number(n)} 个键`,
  'change.deleted-many': (n) => `删除了 ${number(n)} 个键`,

  // Login
  login: '登录',
  logout: (user) => `退出 ${user}`,
  'login.title': '登录 etcd',
  'login.user': '用户名',
  'login.password': '密码',
  'login.wrong': '用户名或密码不正确。',
  'login.no-leader': 'etcd 没有领导者，很可能已失去法定人数，因此无法验证密码。请运行 pinwheel doctor 查找宕机的成员。',
  'login.unavailable': 'etcd 未能完成登录。请重试，或运行 pinwheel doctor 查找原因。',
};
