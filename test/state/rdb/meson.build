# Files of several versions of Redis and Valkey, and what is in them. To rewrite the recorded content:
# build/test/state/rdb/test_rdb_samples test/state/rdb/*.txt --rewrite
rdb_samples = executable('test_rdb_samples', 'test_rdb_samples.c', dependencies: [state, cmocka])
foreach name : [
    'redis-2.6', 'redis-3.2', 'redis-4.0', 'redis-5.0', 'redis-6.2', 'redis-7.0', 'redis-7.2', 'redis-7.4', 'redis-8.2',
    'valkey-8.1',
]
    test('rdb-' + name, rdb_samples, args: files(name + '.txt'), protocol: 'tap', env: tap)
endforeach
test('rdb-modules', python, args: [files('test_modules.py'), binaries], protocol: 'tap', suite: 'cases')
test(
    'rdb-transfer',
    python,
    args: [files('test_transfer.py'), binaries],
    protocol: 'tap',
    suite: 'cases',
    timeout: 120,
)
