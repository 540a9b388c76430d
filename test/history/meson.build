test(
    'moment',
    executable('test_moment', 'test_moment.c', dependencies: [history, storage, cmocka]),
    protocol: 'tap', env: tap,
)
