import { many } from './words.js';

export default {
  'users.off': 'Authentication is disabled.',
  'users.off-means': 'Anyone who can reach etcd can read, write and delete every key.',
  'users.count': (n, roles) => `${many(n, 'user')} and ${many(roles, 'role')}.`,
  'users.you': (name) => `You are logged in as ${name}.`,
  'users.only-you': 'Listing other users requires the root role.',
  'users.no-history': 'etcd keeps no history of users and roles.',
  'users.now': 'Showing the current users and roles.',
  'users.ask': 'Check access to a key or prefix',
  'users.example': 'shop/banner.json or shop/',
  'users.no-name': (name) => `${name} is not a valid key name. Type \\\\ for a backslash.`,
  'users.everybody': 'Anyone who can reach etcd has read and write access.',
  'users.may': (readers, writers, all) =>
    !all ? 'No user has access.' : `${many(readers, 'user')} with full read access, ${writers} with full write access.`,
  'users.you-may': (read, write) =>
    read && write
      ? 'You have read and write access.'
      : read
        ? 'You have read access, but not full write access.'
        : write
          ? 'You have write access, but not full read access.'
          : 'You have partial access.',
  'users.you-may-not': 'You have no access.',
  'users.if-on': 'With authentication enabled:',
  'users.user': 'User',
  'users.read': 'Read',
  'users.write': 'Write',
  'users.through': 'Granted by',
  'users.role': 'Role',
  'users.roles': 'Roles',
  'users.users': 'Users',
  'users.keys': 'Keys',
  'users.may-do': 'Permission',
  'users.all': 'yes',
  'users.part': 'partial',
  'users.none': 'no',
  'users.nothing': 'none',
  'users.no-role': 'no roles',
  'users.every-key': 'all keys',
  'users.to': (from, end) => `[${from}, ${end})`,
  'users.from': (from) => `${from} and all later keys`,
  'users.read-write': 'read, write',
  'users.only-read': 'read',
  'users.only-write': 'write',
  'users.more': (n) => `and ${n} more`,
  'users.cut': 'There are too many users or roles to show them all.',
};
