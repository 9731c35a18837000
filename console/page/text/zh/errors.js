// One message for each cause in errors.py and connection.js: what failed, why, and the fix.
export default {
  'error.format': (sentences, details) => `${sentences.join('')}${details ? `（${details}）` : ''}`,
  'error.retrying': '正在重试…',
  'error.outcome-unknown': '无法确定变更是否已生效，请先确认再重试。',
  'error.last-write': '如果正是这次写入占满了数据库，它可能已经生效。',

  // The state of the cluster
  'error.no-space': '数据库超出配额（NOSPACE 告警），etcd 拒绝写入。请依次压缩、碎片整理并解除告警，详见“概览”。',
  'error.corrupt': '有成员的数据已损坏（CORRUPT 告警），etcd 拒绝请求。请替换或恢复该成员，然后解除告警。',
  'error.no-leader': '集群没有领导者：已失去法定人数，或正在选举。请在“概览”中检查成员。',
  'error.rate-limited': 'etcd 过载，正在拒绝请求。请降低负载或稍候。',
  'error.learner': '该成员是 Learner，无法处理此请求。请在端点中加入有投票权的成员。',
  'error.stale-read': '所有可连接成员的数据都落后于已读到的数据。请在“概览”中检查落后情况。',
  'error.history-lost': '集群已从快照恢复或被替换，之前的历史已不存在。',

  // The connection to etcd
  'error.unreachable': '控制台无法连接 etcd。请确认成员正在运行，且端点配置正确。',
  'error.tls': '与 etcd 的 TLS 连接失败。请检查端点的协议、CA 和客户端证书。',
  'error.wrong-cluster': '端点不属于预期的集群。请检查端点和集群 ID。',
  'error.discovery': '控制台无法发现集群成员。请检查 DNS SRV 记录或端点。',
  'error.timeout': 'etcd 响应超时。请在“概览”中检查是否失去法定人数或有成员过慢。',
  'error.connection-lost': '请求过程中与 etcd 的连接中断。请在“概览”中检查成员。',
  'error.aborted': 'etcd 中止了请求，例如发生了领导者切换。请在“概览”中检查成员。',
  'error.unsupported': '服务端不支持此请求：它是较旧的 etcd 版本，或者不是 etcd。',
  'error.response-lost': '变更已生效，但 etcd 的响应丢失。请勿重复操作。',
  'error.response-too-large': 'etcd 的响应超出客户端的大小限制。请减少键的数量，或调大 max_receive_bytes。',
  'error.watch-canceled': 'etcd 取消了用于更新此页面的监听。',

  // The request
  'error.request-too-large': '请求超出 etcd 的大小限制（默认 1.5 MiB）。请减小值，或调大 --max-request-bytes。',
  'error.too-many-operations': '事务的操作数超出 etcd 的限制。请减少一次修改的键数，或调大 --max-txn-ops。',
  'error.compacted': '该修订版本已被压缩。请在时间线上选择更晚的时间点。',
  'error.future-revision': '该修订版本尚不存在。请在时间线上选择更早的时间点。',
  'error.lease-not-found': '租约已过期或被撤销，它的键已随之删除。',
  'error.key-not-found': '该键已不存在：它已被删除，或租约已过期。',
  'error.member-not-found': '该成员已不在集群中。',
  'error.invalid-settings': '配置缺失或无效。请修正后重试。',
  'error.invalid-request': '请求无效。',
  'error.rejected': 'etcd 拒绝了请求。',
  'error.failed': '请求失败。',

  // Authentication and permissions
  'error.token-required': '此浏览器没有会话。请打开 pinwheel console 输出的地址。',
  'error.unauthenticated': 'etcd 要求有效的登录。请刷新页面并登录。',
  'error.session-ended': '会话已结束。请刷新页面并重新登录。',
  'error.signed-out': '您尚未登录，或登录已过期。请刷新页面。',
  'error.no-auth-token': '控制台无法获取 etcd 的认证令牌。请检查客户端的 token 配置。',
  'error.read-denied': '您的 etcd 用户没有这些键的读权限。请联系管理员授予相应角色。',
  'error.write-denied': '您的 etcd 用户没有这些键的写权限。请联系管理员授予相应角色。',
  'error.marker-denied': '您的 etcd 用户无权访问用于安全重试此写入的标记键。',
  'error.admin-denied': '此操作需要 etcd 的 root 角色。请使用具有该角色的用户登录。',

  // The console
  'error.console-unreachable': '控制台没有响应。请确认它正在运行且网络可达。',
  'error.read-only': '此控制台为只读。如需修改，请使用 --write 启动，或在挂载时传入 write=True。',
  'error.body-too-large': '请求超出控制台的 8 MiB 限制或代理的限制。请使用更小的值或文件。',
  'error.proxy-rate-limited': '控制台前端的代理正在限流。请稍候。',
  'error.not-found': '控制台无法识别此请求，可能已升级或迁移。请刷新页面。',
  'error.host-not-allowed': '控制台不接受此主机名。请通过 --allowed-host 添加。',
  'error.cross-site': '控制台将此请求视为跨站请求并已拒绝。请配置代理转发 Host 请求头。',
  'error.client-config': '控制台的 etcd 客户端配置有误。请修正配置并重启控制台。',
  'error.client-unusable': '控制台的 etcd 客户端属于其他进程或事件循环。请在运行控制台的工作进程中创建它。',
  'error.internal': '控制台发生内部错误，详情见其日志。',
  'error.page': '页面发生意外错误，请刷新。',
};
