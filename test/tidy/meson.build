# The house rules, over the whole tree. The gate runs them with the linters.
test('tidy', python, args: files('tidy.py'), protocol: 'tap', suite: 'full')
