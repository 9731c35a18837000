"""Reading and writing text: encodings, escaping, nesting limits and file syntaxes."""
