"""The sans-I/O halves of the recipes: key layouts, transactions and state machines."""
