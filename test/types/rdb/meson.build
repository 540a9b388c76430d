foreach file : ['test_crc64.c', 'test_rdb_values.c']
    program = executable(fs.stem(file), file, dependencies: [state, cmocka])
    test(fs.stem(file).substring(5), program, kwargs: unit)
endforeach

# Files of several versions of Redis and Valkey, and what is in them. To rewrite the recorded content:
# build/test/types/rdb/test_rdb_samples test/types/rdb/*.txt --rewrite
rdb_samples = executable('test_rdb_samples', 'test_rdb_samples.c', dependencies: [state, cmocka])
foreach name : [
    'redis-2.6', 'redis-3.2', 'redis-4.0', 'redis-5.0', 'redis-6.2', 'redis-7.0', 'redis-7.2', 'redis-7.4', 'redis-8.2',
    'valkey-8.1',
]
    test('rdb-' + name, rdb_samples, args: files(name + '.txt'), protocol: 'tap', env: tap)
endforeach

foreach file : ['test_modules.py', 'test_transfer.py']
    test('rdb-' + fs.stem(file).substring(5), python, args: [files(file), binaries], kwargs: cases)
endforeach
