test(
    'moment',
    executable('test_moment', 'test_moment.c', dependencies: [history, storage, cmocka]),
    protocol: 'tap', env: tap,
)
test(
    'archive_object',
    executable('test_archive_object', 'test_archive_object.c', dependencies: [history, cmocka]),
    protocol: 'tap', env: tap,
)
