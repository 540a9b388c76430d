foreach file : [
    'test_bloom.c', 'test_geo.c', 'test_hyperloglog.c', 'test_kv_changes.c',
    'test_kv_collections.c', 'test_kv_hash_expiry.c', 'test_kv_hash_model.c', 'test_kv_load.c',
    'test_popcount.c', 'test_regex.c', 'test_sorted_set.c', 'test_sorted_set_algebra.c',
    'json/test_cbor.c',
]
    program = executable(fs.stem(file), file, dependencies: [state, cmocka])
    test(fs.stem(file).substring(5), program, kwargs: unit)
endforeach

# It needs tiny_state from the fuzzers' directory.
if not get_option('fuzz')
    chunks = executable(
        'test_chunks',
        'json/test_chunks.c',
        include_directories: inc,
        c_args: '-DKVAPP_TINY=1',
        link_with: tiny_state,
        dependencies: cmocka,
    )
    test('chunks', chunks, kwargs: unit)
endif

test('types', python, args: [files('test_types.py'), binaries], kwargs: cases)
foreach file : [
    'test_bloom.py', 'test_claims.py', 'test_json.py', 'test_json_model.py', 'test_json_numbers.py',
    'test_modules.py',
]
    test('types-' + fs.stem(file).substring(5), python, args: [files(file), binaries], kwargs: cases)
endforeach

subdir('rdb')
