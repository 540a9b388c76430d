# RESP, the command table, permissions, and what requests and replies become.
foreach name, file : {
    'access': 'test_access.c',
    'redis-command-stats': 'test_command_stats.c',
    'redis-command-table': 'test_command_table.c',
    'redis-subscriptions': 'test_subscriptions.c',
}
    test(name, executable(fs.stem(file), file, dependencies: [server, cmocka]), kwargs: unit)
endforeach
test(
    'redis-resp',
    executable('test_resp', 'test_resp.c', dependencies: [server, cmocka]),
    args: meson.current_source_dir(),
    kwargs: unit,
)
# To rewrite the recorded results: meson test redis-translate --test-args=--rewrite
test(
    'redis-translate',
    executable('test_translate', 'notation.c', 'test_translate.c', dependencies: [server, cmocka]),
    args: meson.current_source_dir(),
    kwargs: unit,
)
