export default {
  'users.off': '未开启身份验证。',
  'users.off-means': '任何能连接到 etcd 的人都可以读写和删除所有键。',
  'users.count': (n, roles) => `${n} 个用户，${roles} 个角色。`,
  'users.you': (name) => `当前登录用户为 ${name}。`,
  'users.only-you': '查看其他用户需要 root 角色。',
  'users.no-history': 'etcd 不保留用户和角色的历史。',
  'users.now': '显示的是当前的用户和角色。',
  'users.ask': '检查键或前缀的访问权限',
  'users.example': 'shop/banner.json 或 shop/',
  'users.no-name': (name) => `${name} 不是有效的键名。反斜杠请输入 \\\\。`,
  'users.everybody': '任何能连接到 etcd 的人都有读写权限。',
  'users.may': (readers, writers, all) =>
    !all ? '没有用户有访问权限。' : `${readers} 个用户有完整读权限，${writers} 个有完整写权限。`,
  'users.you-may': (read, write) =>
    read && write
      ? '您有读写权限。'
      : read
        ? '您有读权限，但没有完整写权限。'
        : write
          ? '您有写权限，但没有完整读权限。'
          : '您有部分权限。',
  'users.you-may-not': '您没有访问权限。',
  'users.if-on': '开启身份验证后：',
  'users.user': '用户',
  'users.read': '读取',
  'users.write': '写入',
  'users.through': '授权角色',
  'users.role': '角色',
  'users.roles': '角色',
  'users.users': '用户',
  'users.keys': '键',
  'users.may-do': '权限',
  'users.all': '是',
  'users.part': '部分',
  'users.none': '否',
  'users.nothing': '无',
  'users.no-role': '无角色',
  'users.every-key': '所有键',
  'users.to': (from, end) => `[${from}, ${end})`,
  'users.from': (from) => `${from} 及其后的所有键`,
  'users.read-write': '读写',
  'users.only-read': '只读',
  'users.only-write': '只写',
  'users.more': (n) => `还有 ${n} 个`,
  'users.cut': '用户或角色过多，仅显示一部分。',
};
