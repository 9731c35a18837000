import { explain } from '../../errors.js';
import { number } from './words.js';

const keys = (n) => `${number(n)} 个键`;
/** Name a single key, or count several. A prefix's name ends with a slash, and an empty one is the whole keyspace. */
const subject = (n, name) => (n === 1 && name && !name.endsWith('/') ? name : keys(n));
const counted = (verb) => (n) => (n ? `${verb} ${keys(n)}` : verb);

function position(newer, count) {
  if (!count) return '';
  if (newer) return `之后还有 ${number(newer)} 个版本。`;
  return count === 1 ? '这是唯一的版本。' : `共 ${number(count)} 个版本，这是最新版本。`;
}

/** Return the text of an action's result, followed by what the action left undone. */
const result = (verb) => (n, name, skipped, _message, withheld, trouble) =>
  [
    `${verb} ${subject(n, name)}。`,
    withheld && `跳过了 ${number(withheld)} 个受保护或已过期的键。`,
    skipped.length && `因并发修改而跳过：${skipped.join('、')}。`,
    trouble?.kind && `其余的键未处理：${explain({ trouble })}`,
  ]
    .filter(Boolean)
    .join('');

const OWNERS = {
  release: '配置的发布版本',
  pointer: '发布指针',
  report: '实例上报信息',
  registration: '服务注册信息',
  claim: '锁或选举的排队键',
  orphan: '疑似没有租约的锁排队键',
  job: '任务队列条目',
  'job-claim': '任务认领键',
  group: '屏障或成员组条目',
  once: '定时任务标记',
  marker: '恰好一次写入的标记',
  mirror: '镜像检查点',
};

const ADVICE = {
  release: '发布版本不可修改。请在“配置”页面或用 pinwheel settings 发布、回滚或复制配置。',
  pointer: '该指针决定当前生效的版本。请在“配置”页面或用 pinwheel settings 发布或回滚。',
  report: '上报信息由运行中的实例自行维护。实例列表见“配置”页面。',
  registration: '注册信息由运行中的实例自行维护。请修改或停止该实例。',
  claim: '排队键只能由创建它的客户端释放。如需解除卡住的锁，请在“锁”页面撤销其租约。',
  orphan: '如果该前缀用于锁或选举，这样的键在删除之前会一直阻塞它。',
  job: '直接修改可能导致任务丢失或重复执行。请使用队列 API：etcd.queue()。',
  'job-claim': '工作进程会持有任务，直到完成或租约过期。请改为停止该工作进程。',
  group: '这些键由参与者自行维护。停止参与者即可移除其条目。',
  once: '该标记防止 etcd.once() 在同一周期内重复执行任务，会自动过期。',
  marker: '客户端用该标记安全地重试写入，它会自动过期。',
  mirror: '镜像从检查点继续同步。如需停止镜像，请使用 stop_mirror()。',
};

export default {
  // Tree and timeline
  'keys.every': '所有键。',
  'keys.choose': '请选择键或前缀。',
  'keys.timeline-hint': '拖动下方的时间线，可查看键在历史修订版本中的状态。',
  'keys.all': (n) => `${n} 个键`,
  'keys.deleted-tag': '已删除',
  'keys.loading': '正在加载…',
  'keys.back': '所有键',
  'keys.each-value': '值的变更历史',
  'keys.each-key': '每个键一行',
  'keys.choose-one': '选择一个键以查看其历史。',
  'keys.compacted': (r) => `该修订版本已被压缩。历史从修订版本 ${number(r)} 开始。`,
  'keys.go-to-revision': '前往该修订版本',

  // Prefix
  'keys.count': (n) => `${keys(n)}。`,
  'keys.large': (n) => `${keys(n)}。请在树中浏览，或按 / 搜索。`,
  'keys.in-parts': (n) => `您有权读取该前缀下的 ${keys(n)}。请在树中浏览。`,
  'keys.folder-deleted': (when, n) => `${when}删除，共 ${keys(n)}。etcd 不记录操作者。`,
  'keys.some-deleted': (when, n, left) => `${keys(left)}。另有 ${number(n)} 个在${when}删除。etcd 不记录操作者。`,
  'keys.then': (n) => `该修订版本有 ${keys(n)}。`,
  'keys.then-all': (n) => `该修订版本有 ${keys(n)}，现已全部删除。`,
  'keys.then-some': (n, missing) => `该修订版本有 ${keys(n)}，其中 ${number(missing)} 个现已删除。`,
  'keys.view-before': '查看删除前的状态',
  'keys.deleted-keys': '已删除的键',
  'keys.delete-all': (n) => `删除全部 ${number(n)} 个…`,
  'keys.listed': (n, all) => `共 ${number(all)} 个，显示前 ${number(n)} 个。`,

  // Key
  'keys.created': (when, newer, count) => `${when}创建。${position(newer, count)}`,
  'keys.changed': (when, newer, count) => `${when}修改。${position(newer, count)}`,
  'keys.deleted': (when, newer) => `${when}删除。${position(newer, newer)}`,
  'keys.begins': (when) => `该键当时尚不存在，${when}才创建。`,
  'keys.none': '该键不存在，保留的历史中也没有记录。',
  'keys.reading': '该键不存在。正在搜索历史…',
  'keys.show': '视图',
  'keys.value': '值',
  'keys.diff': '差异',
  'keys.diff-now': '与当前值对比',
  'keys.diff-with': (when) => `与 ${when} 对比`,
  'keys.compare': '对比…',
  'keys.stop-comparing': '停止对比',
  'keys.compare-hint': '将时间线拖到另一个修订版本，或按 ←。',
  'keys.no-value': '该键已删除。',
  'keys.truncated': (size) => `该值共 ${size}，仅显示开头部分。`,
  'keys.binary': (size) => `二进制值，${size}。`,
  'keys.download': '下载完整的值',
  'keys.restore-value': '恢复此值',
  'keys.undo': '撤销此次变更',
  'keys.delete': '删除…',

  // Editor
  'keys.create': '创建键',
  'keys.reveal-edit': '显示并编辑',
  'keys.new': '新建键…',
  'keys.new-title': '新建键',
  'keys.name': '键名',
  'keys.name-hint': '用斜杠按前缀对键分组。',
  'keys.blocks-lock': (lock) => `${lock} 是锁或选举。其前缀下的键在被删除之前，会阻塞所有后续客户端。`,
  'keys.continue': '继续',
  'keys.no-changes': '尚无改动。',
  'keys.diff-truncated': (n) => `仅显示前 ${number(n)} 行改动。`,
  'keys.conflict': '其他客户端修改了该键。您的草稿已保留。',
  'keys.conflict-deleted': '该键已被删除或已过期。您的草稿已保留。',
  'keys.rebase': '与当前值对比',
  'keys.rebase-deleted': '作为新键继续',
  'keys.invalid-title': (language) => `保存无效的 ${language}？`,
  'keys.unchecked-title': (language) => `保存未经语法检查的 ${language}？`,
  'keys.invalid-effect': '读取该键的应用可能无法解析它。',
  'keys.save-anyway': '仍然保存',

  // TTL
  'keys.ttl': 'TTL',
  'keys.ttl-optional': 'TTL（可选）',
  'keys.ttl-invalid': '请输入整数，范围为 1 秒至 285 年。',
  'keys.ttl-left': (granted, left) => `TTL ${granted}，剩余 ${left}`,
  'keys.left': (left) => `剩余 ${left}`,
  'keys.lease': '租约',
  'keys.leased': '有租约',
  'keys.unit': '单位',
  'keys.unit.second': '秒',
  'keys.unit.minute': '分钟',
  'keys.unit.hour': '小时',
  'keys.unit.day': '天',
  'keys.set-ttl': '设置 TTL…',
  'keys.change-ttl': '修改 TTL…',
  'keys.ttl-title': '存活时间（TTL）',
  'keys.ttl-effect': '该键将绑定新的租约，租约过期时 etcd 会删除该键。',
  'keys.leaves-lease': (lease) => `该键将与租约 ${lease} 解绑，不再随该租约续约。其他键仍保留该租约。`,
  'keys.make-permanent': '设为永不过期',
  'keys.apply-ttl': '设置 TTL',
  'keys.remove-ttl': '移除 TTL',

  // Duplicate and rename
  'keys.duplicate': '复制…',
  'keys.rename': '重命名…',
  'keys.duplicate-title': (isPrefix) => (isPrefix ? '复制前缀' : '复制键'),
  'keys.rename-title': (isPrefix) => (isPrefix ? '重命名前缀' : '重命名键'),
  'keys.duplicate-now': '复制',
  'keys.rename-now': '重命名',
  'keys.new-name': '新键名',
  'keys.new-prefix': '新前缀',
  'keys.copy-hint': (isPrefix) => `${isPrefix ? '新前缀下不能已有键' : '新键名不能已被使用'}。租约会保留，历史不会。`,

  // Export and import
  'keys.export': '导出',
  'keys.export-title': '导出键',
  'keys.export-leased': (leased, checked, all) =>
    `${checked < all ? '前 ' : ''}${keys(checked)}中有 ${number(leased)} 个绑定了租约。`,
  'keys.export-hint': '文件会记录每个键的租约和 TTL，导入时不会使其永不过期。',
  'keys.include-leased': '包含有租约的键',
  'keys.import': '导入…',
  'keys.import-title': '导入键',
  'keys.file': '导出的文件（JSON）',
  'keys.import-counts': (n, changed, same) =>
    `新增 ${number(n)} 个，修改 ${number(changed)} 个，${number(same)} 个无变化。`,
  'keys.import-risky': '其中部分键受保护或曾绑定租约。请继续，在导入前确认如何处理。',
  'keys.import-omitted': (n) => `该文件导出时未包含 ${number(n)} 个有租约的键。`,
  'keys.too-large': (size) => `文件过大，上限为 ${size}。`,
  'keys.file-encoding': '不支持该文件的编码。请另存为 UTF-8。',
  'keys.file-json': (line, column) => `文件不是有效的 JSON：第 ${line} 行第 ${column} 列有错误。`,
  'keys.file-entry': (n) => `第 ${n} 项无效。它需要字符串 "key" 和 "value"，有租约的键还需要十六进制的 "lease"。`,
  'keys.file-twice': (name) => `${name} 在文件中出现了两次，且内容不同。`,
  'keys.no-export': '文件中没有可导入的键。请选择从“键”页面导出的文件。',

  // Keys that recipes own
  'keys.owner': (kind) => `${OWNERS[kind]}。`,
  ...Object.fromEntries(Object.entries(ADVICE).map(([kind, advice]) => [`keys.advice.${kind}`, advice])),
  'keys.claim-ended': '该键无法恢复：没有客户端会释放它，它将阻塞其他客户端。',
  'keys.open-screen': (screen) => `打开“${screen}”页面`,

  // Confirmation
  'keys.confirm.save': '保存该键？',
  'keys.confirm.set-ttl': '修改 TTL？',
  'keys.confirm.delete': (n) => (n === 1 ? '删除该键？' : '删除这些键？'),
  'keys.confirm.restore': '恢复到之前的状态？',
  'keys.confirm.bring-back': '恢复已删除的键？',
  'keys.confirm.duplicate': '复制键？',
  'keys.confirm.rename': '重命名键？',
  'keys.confirm.import': '导入键？',
  'keys.action.save': '保存',
  'keys.action.set-ttl': '设置 TTL',
  'keys.action.delete': counted('删除'),
  'keys.action.restore': counted('恢复'),
  'keys.action.bring-back': counted('恢复'),
  'keys.action.duplicate': counted('复制'),
  'keys.action.rename': counted('重命名'),
  'keys.action.import': counted('导入'),
  'keys.more': (n) => `以及另外 ${number(n)} 个`,
  'keys.delete-effect': '在历史被压缩之前，可以恢复已删除的键。',
  'keys.effects': (overwritten, deleted) =>
    [overwritten && `将覆盖 ${keys(overwritten)}。`, deleted && `将删除 ${keys(deleted)}。`].filter(Boolean).join(''),
  'keys.lease-effects': (permanent, leased) =>
    [
      permanent && `${keys(permanent)}将不再绑定租约，永不过期。`,
      leased && `${keys(leased)}将改绑租约，并在租约过期时被删除。`,
    ]
      .filter(Boolean)
      .join(''),
  'keys.group.safe': (n) => `${number(n)} 个普通键`,
  'keys.group.protected': (n, kind) => `${keys(n)}受保护：${OWNERS[kind]}`,
  'keys.group.forbidden': (n, kind) => `${keys(n)}不能写入：${OWNERS[kind]}`,
  'keys.override': (n) => `强制修改 ${number(n)} 个受保护的键。这可能影响运行中的应用。`,
  'keys.expired': (n) => `${keys(n)}的租约已过期或已被撤销`,
  'keys.expired.skip': '跳过',
  'keys.expired.former-ttl': '使用新租约，沿用文件中的 TTL',
  'keys.expired.ttl': '使用新租约，自定义 TTL',
  'keys.expired.permanent': '不使用租约（永不过期）',
  'keys.review-partial': (n) =>
    `仅检查了前 ${keys(n)}。操作同样作用于其余的键；除非另行选择，受保护或已过期的键会被跳过。`,

  // Progress and results
  'keys.reviewing': '正在检查受影响的键…',
  'keys.deleting': (n, all) => `已删除 ${number(n)} / ${keys(all)}…`,
  'keys.bringing-back': (n, all) => `已恢复 ${number(n)} / ${keys(all)}…`,
  'keys.copying': (n, all) => `已复制 ${number(n)} / ${keys(all)}…`,
  'keys.renaming': (n, all) => `已重命名 ${number(n)} / ${keys(all)}…`,
  'keys.did-save': result('已保存'),
  'keys.did-set-ttl': result('已设置 TTL：'),
  'keys.did-remove-ttl': result('已移除 TTL：'),
  'keys.did-delete': result('已删除'),
  'keys.did-bring-back': result('已恢复'),
  'keys.did-duplicate': result('已复制'),
  'keys.did-rename': result('已重命名'),
  'keys.did-import': result('已导入'),

  // Rejections
  'keys.needs-name': '键名不能为空，也不能以斜杠结尾。',
  'keys.needs-prefix': '新前缀必须以斜杠结尾。',
  'keys.exists': (name) => `${name} 已存在。请编辑该键，或使用其他键名。`,
  'keys.missing': (name) => `${name} 已不存在。`,
  'keys.destination-used': (name) => `${name} 已被使用。请使用其他名称。`,
  'keys.destination-inside': (to, name) => `${to} 位于 ${name} 之内。请选择该前缀之外的位置。`,
  'keys.changed-meanwhile': (name) =>
    `未写入：${name ? `${name} ` : '这些键'}已被其他客户端修改。请查看当前状态后重试。`,
  'keys.all-withheld': (n) => `未写入：跳过了 ${number(n)} 个受保护或已过期的键。`,
  'keys.lease-expired': (name) => `${name} 的租约已不存在。请重试，并选择新的 TTL 或不使用租约。`,
  'keys.protected': (name, kind) => `${name} 受保护（${OWNERS[kind]}）。${ADVICE[kind]}`,
  'keys.forbidden': (name, kind) => `${name} 不能写入（${OWNERS[kind]}）。${ADVICE[kind]}`,
  'keys.word': (word) => `这是生产集群。请重试，并输入 ${word} 确认。`,
  'keys.kubernetes': (name) => `${name} 属于 Kubernetes。请通过 Kubernetes API 修改。`,
};
