import { capital, many } from './words.js';

const allOf = (n) => (n === 2 ? 'both instances' : `all ${n} instances`);
const environment = (name) => (name === 'default' ? 'all environments' : name);
const types = {
  text: 'a text',
  number: 'a number',
  switch: 'yes or no',
  list: 'a list',
  section: 'a group of settings',
  none: 'nothing',
};

export default {
  'settings.none': 'There are no settings yet.',
  'settings.begin':
    'They appear here as soon as a program publishes some, or the console knows a program’s model of them.',
  'settings.uses': (app, env, n) => `${capital(app)}${env && ` in ${environment(env)}`} uses release ${n}.`,
  'settings.no-release': (app, env) => `${capital(app)} has no release${env && ` for ${environment(env)}`} yet.`,
  'settings.unknown': (app, env) => `Nobody knows which release ${app}${env && ` in ${environment(env)}`} is to use.`,
  'settings.without': (all, others) =>
    !all
      ? ''
      : others
        ? `${many(all, 'instance')} ${all === 1 ? 'uses' : 'use'} what is for all environments, or of other applications.`
        : `${many(all, 'instance')} ${all === 1 ? 'uses its' : 'use their'} own defaults.`,
  'settings.tried': (n, count, all) => (all ? `${n} is being tried on ${count} of ${all}.` : `${n} is on trial.`),
  'settings.to-take': (n, all) => `${many(n, 'instance')} of ${all} still to take it.`,
  'settings.all-run': (all) =>
    !all
      ? 'No program says that it runs it.'
      : all === 1
        ? 'Its one instance runs it.'
        : `${capital(allOf(all))} run it.`,
  'settings.kept': (who, n) => `${who} kept ${n === 1 ? 'its' : 'their'} old settings.`,
  'settings.copy': (who, n) => `${who} ${n === 1 ? 'runs on its' : 'run on their'} local copy.`,
  'settings.defaults': (who, n) => `${who} ${n === 1 ? 'uses its' : 'use their'} own defaults.`,
  'settings.and-more': (who, n) => `${who} and ${many(n, 'other')}`,
  'settings.comma': ', ',
  'settings.applications': 'Applications',
  'settings.filter-applications': (n) => `Find one of ${n}`,
  'settings.env': (env) => (env === 'default' ? 'for all' : env),
  'settings.release': (n) => `release ${n}`,
  'settings.trying': (n, trial) => (n ? `release ${n}, trying ${trial}` : `trying ${trial}`),
  'settings.no-release-yet': 'no release yet',
  'settings.listed': (n, all) => `The first ${n} of ${all}. Type a part of a name to find others.`,
  'settings.run': (release, n) => `release ${release}: ${many(n, 'instance')}`,
  'settings.run-none': (n) => `none of these releases: ${many(n, 'instance')}`,
  'settings.runs-none': 'none of these releases',
  'settings.who-runs': (n) => `Who runs which release: ${many(n, 'instance')}`,
  'settings.nobody': 'No program has said which release it runs.',
  'settings.mark': (n, comment) => `Release ${n}${comment && `: ${comment}`}`,
  'settings.mark-trial': (n, comment) => `Release ${n} on trial${comment && `: ${comment}`}`,

  'settings.change': 'Change settings',
  'settings.release-of': (n) => `Release ${n}`,
  'settings.close': 'Close',
  'settings.restore': 'Restore…',
  'settings.back-to': (n) => `Back to release ${n}`,
  'settings.unreadable': 'This release cannot be read.',
  'settings.no-pointer': 'The key that names the release in force cannot be read.',
  'settings.see-key': 'See what it was before',
  'settings.replaced': 'What you had typed before is put aside.',
  'settings.dropped': 'What you have typed is put aside.',
  'settings.not-checked': 'Not checked: the console does not know this program’s model of its settings.',
  'settings.nothing': 'This release has no settings.',
  'settings.filter': (n) => `Find one of ${n} settings`,
  'settings.not-set': 'not set',
  'settings.empty': 'empty',
  'settings.null': 'nothing',
  'settings.yes': 'Yes',
  'settings.no': 'No',
  'settings.whole': (n) => `Show all ${n} letters`,
  'settings.inherited': 'inherited',
  'settings.default': 'if it is not set',
  'settings.set': 'Set',
  'settings.keep': 'Keep',
  'settings.remove': 'Remove',
  'settings.add': 'Add',
  'settings.add-name': 'Add a setting',
  'settings.kind': 'Type',
  'settings.kind-text': 'Text',
  'settings.kind-number': 'Number',
  'settings.kind-switch': 'Yes or no',
  'settings.kind-lines': 'List, one a line',
  'settings.kind-json': 'JSON',
  'settings.kind-none': 'Nothing',

  'settings.releases': 'Releases',
  'settings.in-force': 'in force',
  'settings.on-trial': 'on trial',
  'settings.no-comment': 'No reason given',
  'settings.earlier': (n) => `${n} earlier ones are not listed.`,
  'settings.what-changes': 'What will change',
  'settings.nothing-changes': 'Nothing yet. Change a value on the left.',
  'settings.more-changes': (n) => `And ${many(n, 'other change')}.`,
  'settings.ends-trial': (n) => `Publishing for all ends the trial of release ${n}.`,
  'settings.why': 'Why? Others will read this.',
  'settings.publish': (n) => (n > 1 ? `Publish for all ${n}` : 'Publish'),
  'settings.try-first': 'Try it first',
  'settings.on': 'on',
  'settings.of-all': (n) => `of ${n}`,
  'settings.try-count': 'Instances that try it',
  'settings.wait': 'No connection. What you have typed stays here.',
  'settings.stops': (n) => (n === 1 ? 'One value cannot be used yet.' : `${n} values cannot be used yet.`),
  'settings.say-why': 'Say why, and you can publish.',
  'settings.newer-first': 'Look at the other release first.',
  'settings.published-meanwhile': (who, n) =>
    n ? `${who || 'Somebody'} has published release ${n} since you began.` : 'The release that you began with is gone.',
  'settings.both': 'You have changed this, too. Yours will count.',
  'settings.on-top': 'Put my changes on top of it',

  'settings.no-number': 'Must be a number, such as 40 or 2.5.',
  'settings.no-fraction': 'Must be a whole number.',
  'settings.no-json': 'This is no valid JSON.',
  'settings.too-deep': (levels) => `Settings can be nested at most ${levels} levels deep.`,
  'settings.no-path': (path) => `${path} is no name of a setting.`,
  'settings.needs-text': 'Must be a text.',
  'settings.needs-switch': 'Must be yes or no.',
  'settings.missing': 'This is needed.',
  'settings.one-of': (names) => `Must be ${names}.`,
  'settings.at-most': (n) => `At most ${n}.`,
  'settings.at-least': (n) => `At least ${n}.`,
  'settings.less-than': (n) => `Must be less than ${n}.`,
  'settings.more-than': (n) => `Must be more than ${n}.`,
  'settings.between': (low, high) => `${low} to ${high}`,
  'settings.letters-at-most': (n) => `At most ${many(n, 'letter')}.`,
  'settings.letters-at-least': (n) => `At least ${many(n, 'letter')}.`,
  'settings.model-says': (text) => `The program would not take it: ${text}.`,
  'settings.no-secret': 'This was kept secret. What you type here, everybody who may read the settings can read.',
  'settings.disappears': 'This is removed. Programs that need it may stop working.',
  'settings.other-type': (was, is) =>
    `This was ${types[was]}, and is ${types[is]} now. Programs may not understand it.`,

  'settings.who-tries': (n) => `Instances that try release ${n}`,
  'settings.of': (n, all) => `${n} of ${all} instances`,
  'settings.would-try': (n, all, release) => `${n} of ${all} would try release ${release}.`,
  'settings.pull': 'Pull the handle to try it on more.',
  'settings.tried-where': (n) => `Release ${n} is tried where`,
  'settings.share': (n) => `How many of them try release ${n}`,
  'settings.try-on': (n) => `Try on ${n}`,
  'settings.end': 'End trial',
  'settings.for-all': (n) => (n > 1 ? `Use for all ${n}` : 'Use for all'),
  'settings.did-publish': (n, all) =>
    `Release ${n} is on its way${all ? ` to ${all === 1 ? 'its one instance' : allOf(all)}` : ''}.`,
  'settings.did-try': (n, count) => `Release ${n} is being tried on ${many(count, 'instance')}.`,
  'settings.did-back': (n, to) => `Release ${n} has the settings of release ${to} again.`,
  'settings.did-widen': (n, percent, count) =>
    percent
      ? `${percent} % of them try release ${n} now.`
      : `${many(count, 'instance')} ${count === 1 ? 'tries' : 'try'} release ${n} now.`,
  'settings.did-end': (n) => `The trial of release ${n} has ended.`,
  'settings.did-again': (n) => `Release ${n} is on trial again.`,
  'settings.did-promote': (n) => `Release ${n} is now in force for all.`,
  'settings.newer': (n, who) =>
    `Nothing was published: ${who || 'somebody'} has just published release ${n}. Look at it first.`,
  'settings.refused': (text) => `Not done: ${text}`,
  'settings.trial-over': (n) => `Release ${n} is not on trial any more.`,
};
