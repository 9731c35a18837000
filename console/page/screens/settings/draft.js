// A draft has the number of its `base` release, a `comment`, and `changes`. The changes map each path to the
// `[kind, text]` of its new value, or to null to remove the setting. A draft that started as a rollback also has
// `rollback`: the target release `to`, and the `changes` that lead to it. `canaries` has the numbers of the canaries
// that the user knows about.

/** Return a value in the form that the API expects. */
export const fieldsOf = (value) => (value ? [value.kind, value.text] : null);

/** Return whether two values are equal. A missing value is null. */
export const isSame = (one, other) =>
  one && other ? one.kind === other.kind && one.text === other.text : one === other;

/** Return the changes that turn each row's compared value into its own value. */
export const changesOf = (rows) =>
  Object.fromEntries(
    rows.filter((row) => !isSame(row.value, row.before)).map((row) => [row.path, fieldsOf(row.value)]),
  );

/** Return the release that a draft rolls back to, or 0 if it is no rollback or has been edited since. */
export const rollbackTarget = ({ rollback, changes }) => (rollback?.changes === changes ? rollback.to : 0);
