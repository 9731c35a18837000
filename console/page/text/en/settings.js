import { many, number } from './words.js';

const scope = (app, env) => (!env ? app : `${app} in ${env === 'default' ? 'the default environment' : env}`);
const instances = (n) => many(n, 'instance');
/** A canary's share of the instances. `isUnknown` means that there may be more than the console can count. */
const share = (count, total, isUnknown) =>
  isUnknown
    ? `an unknown number of instances (${number(count)} of ${number(total)} known)`
    : `${number(count)} of ${instances(total)}`;
const types = {
  text: 'text',
  number: 'a number',
  switch: 'a boolean',
  list: 'a list',
  section: 'a section',
  none: 'null',
};

export default {
  // Headline and rollout
  'settings.none': 'No settings yet.',
  'settings.empty-help': 'An application appears here when it has a release, or when the console has its model.',
  'settings.uses': (app, env, n) => `${scope(app, env)} uses release ${n}.`,
  'settings.no-release': (app, env) => `${scope(app, env)} has no release yet.`,
  'settings.unknown': (app, env) => `The active release of ${scope(app, env)} is unknown.`,
  'settings.unknown-env': (env, others) =>
    `Check the environment name “${env}”. This application has releases in ${others}.`,
  'settings.without': (total, inheriting) =>
    !total
      ? ''
      : `${instances(total)} ${total === 1 ? 'uses' : 'use'} ${inheriting ? 'inherited settings' : 'defaults'}.`,
  'settings.tried': (n, count, total, isUnknown) =>
    total ? `Canary ${n} is on ${share(count, total, isUnknown)}.` : `Release ${n} is a canary.`,
  'settings.rejected': (n, count, total) =>
    `Canary ${n} was rejected by ${total === 1 ? 'its only instance' : `${number(count)} of its ${instances(total)}`}.`,
  'settings.to-take': (n, total) =>
    `${number(n)} of ${instances(total)} ${n === 1 ? 'has' : 'have'} not applied it yet.`,
  'settings.all-run': (total) =>
    !total ? 'No instance reports it.' : total === 1 ? '1 instance runs it.' : `All ${instances(total)} run it.`,
  'settings.kept': (who) => `${who} rejected the update.`,
  'settings.failing': (who, n) => `${who} ${n === 1 ? 'reports' : 'report'} an error.`,
  'settings.copy': (who, n) => `${who} ${n === 1 ? 'runs from its cache file' : 'run from their cache files'}.`,
  'settings.defaults': (who, n) => `${who} ${n === 1 ? 'runs on its' : 'run on their'} defaults.`,
  'settings.and-more': (who, n) => `${who} and ${number(n)} more`,
  'settings.error-of': (who) => `the error of ${who}`,
  'settings.pointer-unreadable': 'The key that points to the active release cannot be read.',
  'settings.pointer-history': 'View its history',
  'settings.release-bar': 'Instances by release',
  'settings.group': (release, n) => `${release === null ? 'No release' : `Release ${release}`}: ${instances(n)}`,

  // Application list
  'settings.applications': 'Applications',
  'settings.filter-applications': (n) => `Filter ${many(n, 'application')}`,
  'settings.release': (n) => `release ${n}`,
  'settings.release-and-canary': (n, canary) => (n ? `release ${n}, canary ${canary}` : `canary ${canary}`),
  'settings.no-release-yet': 'no release yet',
  'settings.scan-truncated': 'The list is incomplete because there are too many applications.',
  'settings.truncated': (n, total) => `Showing ${number(n)} of ${number(total)}. Use the filter to find the others.`,

  // Timeline
  'settings.who-runs': (n) => (n ? `Releases on ${instances(n)}` : 'Releases'),
  'settings.nobody': 'No instance has reported its release.',
  'settings.mark': (n, comment) => `Release ${n}${comment && `: ${comment}`}`,
  'settings.mark-trial': (n, comment) => `Release ${n} (canary)${comment && `: ${comment}`}`,

  // Instance list
  'settings.instances': 'Instances',
  'settings.instances-title': (name, isPast) => `Instances of ${name}${isPast ? ' at the selected time' : ''}`,
  'settings.filter-instances': 'Filter by name, label or error',
  'settings.all-releases': (n) => `All releases: ${instances(n)}`,
  'settings.instance-total': (n, isFiltered) => many(n, isFiltered ? 'matching instance' : 'instance'),
  'settings.column-name': 'Name',
  'settings.column-release': 'Release',
  'settings.column-state': 'State',
  'settings.column-labels': 'Labels',
  'settings.state-current': 'Up to date',
  'settings.state-pending': 'Update pending',
  'settings.state-rejected': 'Update rejected',
  'settings.state-failing': 'Reports an error',
  'settings.state-cache': 'Running from its cache file',
  'settings.state-defaults': 'Running on defaults',
  'settings.no-release-short': 'None',
  'settings.labels-not-reported': 'Not reported',

  // Release history
  'settings.releases': 'Releases',
  'settings.active': 'active',
  'settings.canary': 'canary',
  'settings.rejected-canary': (n) => `canary, rejected by ${instances(n)}`,
  'settings.aborted-canary': (author) => `canary, rolled back${author && ` by ${author}`}`,
  'settings.promoted-canary': (author) => `canary, promoted${author && ` by ${author}`}`,
  'settings.ended-canary': (n) => `canary, ended${n ? ` by release ${n}` : ''}`,
  'settings.no-comment': 'No comment',
  'settings.comment-of': (n) => `the comment of release ${n}`,
  'settings.earlier': (n) => `Release ${n} and earlier are not listed.`,
  'settings.all-instances': 'List all instances',
  'settings.instance-count': instances,
  'settings.instances-of': (count, n) => `${instances(count)} on release ${n}`,
  'settings.roll-back': 'Roll back…',
  'settings.roll-back-to': (n) => `Roll back to release ${n}`,
  'settings.republish': 'Republish…',
  'settings.republish-to': (n) => `Republish release ${n}`,

  // Rows and fields
  'settings.edit': 'Edit settings',
  'settings.editing': (app, env) => `Edit ${scope(app, env)}`,
  'settings.target': (env) => `Environment: ${env}`,
  'settings.compared': (n, active) => (active ? `Release ${n} compared with ${active}` : `Release ${n}`),
  'settings.close': 'Close',
  'settings.unreadable': 'This release cannot be read.',
  'settings.no-model': 'Not validated: the console has no model for this application (see --model).',
  'settings.no-settings': 'No settings.',
  'settings.add-first': 'No settings yet. Add the first one below.',
  'settings.filter': (n) => `Filter ${many(n, 'setting')}`,
  'settings.not-set': 'not set',
  'settings.empty': 'empty',
  'settings.yes': 'Yes',
  'settings.no': 'No',
  'settings.show-all': (n) => `Show all ${many(n, 'character')}`,
  'settings.inherited': '(inherited)',
  'settings.default': '(default)',
  'settings.set': 'Set',
  'settings.set-name': (name) => `Set ${name}`,
  'settings.keep': 'Keep',
  'settings.keep-name': (name) => `Keep ${name}`,
  'settings.remove': 'Remove',
  'settings.remove-name': (name) => `Remove ${name}`,
  'settings.new-setting': 'New setting',
  'settings.add': 'Add',
  'settings.duplicate': 'This setting already exists.',
  'settings.kind-of': (name) => `Type of ${name}`,
  'settings.kind-text': 'Text',
  'settings.kind-number': 'Number',
  'settings.kind-switch': 'Boolean',
  'settings.kind-lines': 'List',
  'settings.kind-json': 'JSON',
  'settings.kind-none': 'Null',

  // Review
  'settings.review': 'Review changes',
  'settings.no-changes': 'No changes yet.',
  'settings.same-values': (n) => `Release ${n} has the same values as the active release.`,
  'settings.more-changes': (n) => `${many(n, 'more change')}.`,
  'settings.ends-canaries': (list) => `A release to all instances ends canary ${list}.`,
  'settings.comment': 'Comment',
  'settings.comment-hint': 'The reason for this change',
  'settings.publish': (n) => (n > 1 ? `Publish to all ${number(n)}` : 'Publish'),
  'settings.roll-back-all': (n) => (n > 1 ? `Roll back all ${number(n)}` : 'Roll back'),
  'settings.start-canary': 'Start canary',
  'settings.before-size': 'on',
  'settings.after-size': (total) => `of ${number(total)}`,
  'settings.canary-instances': 'Number of canary instances',
  'settings.offline': 'Disconnected. Your draft is kept.',
  'settings.fix-errors': (n) => `Fix ${many(n, 'error')} to publish.`,
  'settings.say-why': 'Add a comment to publish.',
  'settings.review-newer': 'Review the newer release first.',
  'settings.review-canary': 'Review the new canary first.',
  'settings.new-canary': (list) => `Canary ${list} started while you were editing. Publishing ends it.`,
  'settings.accept-canary': 'Continue anyway',
  'settings.shared-names': (n, total) =>
    `Instances with the same name join a canary together, so it would run on ${n < total ? `${number(n)} of` : 'all'} ${number(total)}. ` +
    'Give each process its own name with instance=.',
  'settings.conflict': (author, n) =>
    n
      ? `${author || 'Another user'} published release ${n} while you were editing.`
      : 'The release that you were editing no longer exists.',
  'settings.changed-by-both': 'You changed this setting too. Your value will replace this one.',
  'settings.rebase': 'Apply my changes on top',
  'settings.draft-replaced': 'Your previous draft was replaced.',
  'settings.draft-discarded': 'Draft discarded.',

  // Validation
  'settings.no-number': 'Must be a number, such as 40 or 2.5.',
  'settings.no-fraction': 'Must be an integer.',
  'settings.no-json': 'Must be valid JSON.',
  'settings.too-deep': (levels) => `Settings can be nested at most ${levels} levels deep.`,
  'settings.no-path': (path) => `${path} is not a valid setting name. Check its quotes.`,
  'settings.needs-text': 'Must be text.',
  'settings.needs-switch': 'Must be a boolean.',
  'settings.missing': 'This setting is required.',
  'settings.one-of': (choices) => `Must be ${choices}.`,
  'settings.at-most': (n) => `At most ${n}.`,
  'settings.at-least': (n) => `At least ${n}.`,
  'settings.less-than': (n) => `Must be less than ${n}.`,
  'settings.more-than': (n) => `Must be greater than ${n}.`,
  'settings.between': (low, high) => `${low} to ${high}`,
  'settings.letters-at-most': (n) => `At most ${many(n, 'character')}.`,
  'settings.letters-at-least': (n) => `At least ${many(n, 'character')}.`,
  'settings.model-says': (error) => `Validation failed: ${error}.`,
  'settings.has-dots': 'This value contains the dots of a masked secret. Reveal the secret before you copy it.',
  'settings.no-secret': 'This replaces a secret reference with plaintext, which anyone with read access can see.',
  'settings.disappears': 'Applications that require this setting may fail without it.',
  'settings.other-type': (before, after) =>
    `The type changes from ${types[before]} to ${types[after]}, which applications may reject.`,

  // Canaries
  'settings.canary-size': (n) => `Instances in canary ${n}`,
  'settings.canary-percent': (n) => `Share of eligible instances in canary ${n}`,
  'settings.canary-selector': (n, labels) => `Canary ${n} targets ${labels}.`,
  'settings.some-of': (n, total) => `${number(n)} of ${instances(total)}`,
  'settings.would-run': (n, total, release) => `${number(n)} of ${instances(total)} would run release ${release}.`,
  'settings.drag-hint': 'Drag the handle to widen the canary.',
  'settings.widen': (n) => `Widen to ${number(n)}`,
  'settings.roll-back-canary': (n) => `Roll back canary ${n}`,
  'settings.promote': (n) => `Promote canary ${n}`,
  'settings.force': (n, count, paths) =>
    `Allow rolling out release ${n} although ` +
    [count && `${instances(count)} rejected it`, paths.length && `it overwrites later changes to ${paths.join(', ')}`]
      .filter(Boolean)
      .join(', and '),
  'settings.canaries-changed': (list) => `The canaries have changed. Now running: ${list.join(', ')}.`,
  'settings.show-controls': 'Show controls',

  // Results of actions
  'settings.did-publish': (n, total) => `Published release ${n}${total ? ` to ${instances(total)}` : ''}.`,
  'settings.did-try': (n, ...reach) => `Started canary ${n}. It selects ${share(...reach)}.`,
  'settings.did-back': (n, to) => `Rolled back to the values of release ${to}, as release ${n}.`,
  'settings.did-widen': (n, ...reach) => `Canary ${n} now selects ${share(...reach)}.`,
  'settings.did-end': (n) => `Rolled back canary ${n}.`,
  'settings.did-again': (n, ...reach) => `Resumed canary ${n}. It selects ${share(...reach)}.`,
  'settings.did-promote': (n, ended, isUnknown) =>
    `Promoted release ${n} to all instances.` +
    (ended.length ? ` This ended canary ${ended.join(', ')}.` : '') +
    (isUnknown ? ' Not all instances could be checked for rejections.' : ''),
  'settings.changed': (n, author, canaries) =>
    'Nothing was changed, because the releases have changed in the meantime.' +
    (n ? ` Release ${n}${author && ` by ${author}`} is active.` : '') +
    (canaries.length ? ` Canary ${canaries.join(', ')} is running.` : ''),
  'settings.not-promoted': (reason) => `Nothing was promoted: ${reason}`,
  'settings.other-size': (wanted, count, total) =>
    `Nothing was changed: the canary would select ${share(count, total)}, not ${number(wanted)}.`,
  'settings.refused': (error) => `Nothing was published: ${error}`,
  'settings.trial-over': (n) => `Release ${n} is no longer a canary.`,
};
