test(
    'rewind',
    python,
    args: [files('test_rewind.py'), binaries],
    protocol: 'tap',
    suite: 'cases',
)
test(
    'time_text',
    executable('test_time_text', 'test_time_text.c', link_with: tools_lib, dependencies: [base, cmocka]),
    protocol: 'tap', env: tap,
)
