# Live migration from Redis and etcd, and back.
foreach file : [
    'test_abilities.py',
    'test_arrival.py',
    'test_check.py',
    'test_etcd.py',
    'test_etcd_guards.py',
    'test_effects.py',
    'test_failures.py',
    'test_fencing.py',
    'test_follow.py',
    'test_guards.py',
    'test_indexes.py',
    'test_json.py',
    'test_losses.py',
    'test_modules.py',
    'test_one_way.py',
    'test_procedure.py',
    'test_redis.py',
    'test_source.py',
    'test_standby.py',
    'test_users.py',
    'test_whole.py',
]
    test(
        'migration-' + fs.stem(file).substring(5),
        python,
        args: [files(file), binaries],
        protocol: 'tap',
        suite: 'cases',
    )
endforeach
test(
    'load_window',
    executable('test_load_window', 'test_load_window.c', dependencies: [tools, cmocka]),
    protocol: 'tap', env: tap,
)
