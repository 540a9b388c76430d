test(
    'undo',
    python,
    args: [files('test_undo.py'), binaries],
    protocol: 'tap',
    suite: 'cases',
)
