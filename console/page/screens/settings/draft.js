// A draft of settings has the release that it is `base`d on, a `comment`, and the `changes`: by path the kind and the
// text of a value, or null if the setting is to be removed.

/** Return what the page sends for a value. */
export const fieldsOf = (value) => (value ? [value.kind, value.text] : null);

/** Whether two values are the same; null: there is none. */
export const isSame = (one, other) =>
  one && other ? one.kind === other.kind && one.text === other.text : one === other;

/** Return the changes that make the settings what they are in rows which were compared with the present ones. */
export const changesOf = (rows) =>
  Object.fromEntries(
    rows.filter((row) => !isSame(row.value, row.before)).map((row) => [row.path, fieldsOf(row.value)]),
  );
