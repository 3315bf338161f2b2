"""A file for each kind of user. Each function with `@story` is found by itself."""
