import changes from './zh/changes.js';
import client from './zh/client.js';
import editor from './zh/editor.js';
import find from './zh/find.js';
import frame from './zh/frame.js';
import keys from './zh/keys.js';
import locks from './zh/locks.js';
import management from './zh/management.js';
import overview from './zh/overview.js';
import services from './zh/services.js';
import settings from './zh/settings.js';
import shared from './zh/shared.js';
import users from './zh/users.js';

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
