test(
    'http-request',
    executable(
        'test_request',
        'test_request.c', '../../protocol/resp/notation.c',
        dependencies: [front, cmocka],
    ),
    args: meson.current_source_dir(),
    protocol: 'tap',
    env: tap,
)

test(
    'http-browse',
    python,
    args: [files('test_browse.py'), binaries],
    protocol: 'tap',
    suite: 'cases',
)

test(
    'http-names',
    python,
    args: [files('test_names.py'), binaries],
    protocol: 'tap',
    suite: 'cases',
)

test(
    'http-panels',
    python,
    args: [files('test_panels.py'), binaries],
    protocol: 'tap',
    suite: 'cases',
)
