# The generated pages of docs/reference match the program. ./dev docs rewrites them.
test(
    'docs-reference',
    python,
    args: [files('test_reference.py'), binaries],
    protocol: 'tap',
    suite: 'cases',
)
