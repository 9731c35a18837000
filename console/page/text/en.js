import changes from './en/changes.js';
import client from './en/client.js';
import editor from './en/editor.js';
import find from './en/find.js';
import frame from './en/frame.js';
import keys from './en/keys.js';
import locks from './en/locks.js';
import management from './en/management.js';
import overview from './en/overview.js';
import services from './en/services.js';
import settings from './en/settings.js';
import shared from './en/shared.js';
import users from './en/users.js';

export default {
  ...changes,
  ...client,
  ...editor,
  ...find,
  ...frame,
  ...keys,
  ...locks,
  ...management,
  ...overview,
  ...services,
  ...settings,
  ...shared,
  ...users,
};
