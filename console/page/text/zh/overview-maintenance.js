const list = (names) => names.join('、');

export default {
  'overview.maintenance': '回收空间',
  'overview.maintenance-alarm': '从 NOSPACE 告警中恢复',
  'overview.maintenance-hide': '收起步骤',
  'overview.word': (word) => `这是生产集群。请输入 ${word} 以确认。`,
  'overview.step-continues': '仍在执行。即使关闭此页面，该步骤也会继续。',
  'overview.step-busy': '另一个维护步骤正在执行，请等待其完成。',
  'overview.may-be-running': 'etcd 可能仍在执行该步骤，因此没有自动重试。',
  'overview.blocked-corrupt': (names) => `请先处理 ${list(names)} 的 CORRUPT 告警。控制台不会解除 CORRUPT 告警。`,
  'overview.blocked-denied': '维护操作需要具有 root 角色的用户。',
  'overview.blocked-no-leader': '维护操作要求集群满足法定人数且有领导者，请先恢复集群。',
  'overview.blocked-no-status': '没有投票成员返回状态。请检查控制台的端点。',

  // Commands
  'overview.commands': '等效命令',
  'overview.commands-read-only': '此控制台为只读。请使用 --write 重新启动，或依次执行以下命令：',
  'overview.commands-warning':
    '压缩会永久丢弃时间线上的历史。成员在碎片整理期间会被阻塞，请先确认其余成员满足法定人数。请自行补充 TLS 和 --user 参数。',

  // Compact
  'overview.step-compact': '压缩',
  'overview.step-compact-help': '丢弃旧的修订版本，释放数据库内部的空间。碎片整理之后文件才会变小。',
  'overview.do-compact': '压缩…',
  'overview.do-compact-again': '再次压缩…',
  'overview.do-skip': '跳过并保留历史',
  'overview.do-restart': '重做第 2 步',
  'overview.compaction-running': '正在压缩…',
  'overview.compaction-done': (revision) => `已压缩到修订版本 ${revision}。`,
  'overview.compaction-skipped': '已跳过。',
  'overview.compact-title': '要压缩历史吗？',
  'overview.compact-warning':
    '此操作会永久丢弃当前修订版本之前的全部历史，且无法撤销。时间线将不再显示更早的值，已删除的键也无法再恢复。',
  'overview.compact-effect': '当前的值不受影响。进度落后的 watch 会被取消。',
  'overview.did-compact': (revision) => `已将历史压缩到修订版本 ${revision.toLocaleString('zh-CN')}。`,
  'overview.did-skip-compaction': '已跳过压缩，现在可以进行碎片整理。',
  'overview.failed-compact': '压缩失败。',

  // Defragment
  'overview.step-defragment': '碎片整理',
  'overview.step-defragment-help': '缩小数据库文件。每次一个成员，领导者最后。成员在此期间会被阻塞。',
  'overview.do-defragment': (name) => `整理 ${name}…`,
  'overview.defragment-state-waiting': (size) => size,
  'overview.defragment-state-next': (size) => (size ? `${size}，下一个` : '下一个'),
  'overview.defragment-state-running': '正在整理…',
  'overview.defragment-state-done': (before, after) => (after ? `${before} → ${after}` : '已完成'),
  'overview.defragment-state-learner': '已跳过：学习者不支持',
  'overview.defragment-state-unlisted': '已跳过：未监控',
  'overview.defragment-state-unreachable': '已跳过：不可达',
  'overview.defragment-title': (name) => `要对 ${name} 进行碎片整理吗？`,
  'overview.defragment-warning': (name) => `完成之前 ${name} 不会处理任何读写请求。数据库较大时可能需要几分钟。`,
  'overview.defragment-leader': '该成员是领导者。它会先将领导权转移给另一个投票成员，使租约可以继续续期。',
  'overview.defragment-anyway': '仍要整理',
  'overview.risk-only-voter': (name) => `${name} 是唯一的投票成员，在此期间整个集群都不可用。`,
  'overview.risk-quorum': (name) =>
    `缺少 ${name}，其余可达的投票成员不满足法定人数，在此期间整个集群可能不可用。建议先恢复故障成员。`,
  'overview.risk-unverified': (name) => `其他投票成员日志落后或未返回状态，${name} 被阻塞期间集群可能失去法定人数。`,
  'overview.defragment-too-early': '请先压缩历史或跳过该步骤，再进行碎片整理。',
  'overview.defragment-not-next': (name, next) =>
    next ? `还没有轮到 ${name}，请先整理 ${next}。` : '没有需要碎片整理的成员了。',
  'overview.defragment-unconfirmed': (name) =>
    `现在整理 ${name} 可能导致失去法定人数，因此没有执行。请检查成员后再次确认。`,
  'overview.defragment-no-response': (name) =>
    `${name} 没有响应，可能仍在忙。请等待其恢复；如果它已宕机，可重做第 2 步以跳过它。`,
  'overview.did-defragment': (name) => `${name} 的碎片整理已完成。`,
  'overview.failed-defragment': (name) => `${name} 的碎片整理失败。`,

  // Disarm
  'overview.step-disarm': '解除告警',
  'overview.step-disarm-help': '清除 NOSPACE 告警，使集群重新接受写入。',
  'overview.do-disarm': '解除 NOSPACE 告警',
  'overview.disarmed': '告警已解除。',
  'overview.disarm-no-alarm': '当前没有 NOSPACE 告警。',
  'overview.disarm-too-early': '请先完成压缩和碎片整理。',
  'overview.disarm-over-quota': (names) =>
    `${list(names)} 的数据库仍超出配额，解除告警无济于事。请删除一些键后再次压缩，或调大 --quota-backend-bytes。`,
  'overview.disarm-learner-over-quota': (names) =>
    `${list(names)} 的数据库仍超出配额，解除告警无济于事。学习者无法在线整理：请停止后执行 etcdutl defrag，或将其移除。`,
  'overview.disarm-title': '要解除 NOSPACE 告警吗？',
  'overview.disarm-near-quota': (names) => `${list(names)} 的数据库仍接近配额。`,
  'overview.disarm-unknown-quota': (names) => `${list(names)} 未上报配额。请确认数据库现在小于 --quota-backend-bytes。`,
  'overview.disarm-unknown-size': (names) => `${list(names)} 的数据库大小未知。`,
  'overview.disarm-may-return': '只要写入超出任一成员的配额，告警就会再次触发。',
  'overview.did-disarm': '已解除 NOSPACE 告警。',
  'overview.failed-disarm': '解除告警失败。',
};
