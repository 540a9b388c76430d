test(
    'moment',
    executable('test_moment', 'test_moment.c', dependencies: [tools, log, cmocka]),
    protocol: 'tap', env: tap,
)
test(
    'archive_object',
    executable('test_archive_object', 'test_archive_object.c', dependencies: [tools, cmocka]),
    protocol: 'tap', env: tap,
)
