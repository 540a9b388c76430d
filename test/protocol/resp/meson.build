# The pure library: RESP, the command table, and what requests and replies become.
test(
    'redis-resp',
    executable('test_resp', 'test_resp.c', dependencies: [server, cmocka]),
    args: meson.current_source_dir(),
    protocol: 'tap',
    env: tap,
)
test(
    'redis-command-table',
    executable('test_command_table', 'test_command_table.c', dependencies: [server, cmocka]),
    protocol: 'tap',
    env: tap,
)
test(
    'redis-command-stats',
    executable('test_command_stats', 'test_command_stats.c', dependencies: [server, cmocka]),
    protocol: 'tap',
    env: tap,
)
test(
    'redis-slowlog',
    executable('test_slowlog', 'test_slowlog.c', dependencies: [server, cmocka]),
    protocol: 'tap',
    env: tap,
)
test(
    'redis-subscriptions',
    executable('test_subscriptions', 'test_subscriptions.c', dependencies: [server, cmocka]),
    protocol: 'tap',
    env: tap,
)
test(
    'redis-tracked-keys',
    executable('test_tracked_keys', 'test_tracked_keys.c', dependencies: [server, cmocka]),
    protocol: 'tap',
    env: tap,
)
# To rewrite the recorded results: meson test redis-translate --test-args=--rewrite
test(
    'redis-translate',
    executable('test_translate', 'notation.c', 'test_translate.c', dependencies: [server, cmocka]),
    args: meson.current_source_dir(),
    protocol: 'tap',
    env: tap,
)
