# Each fuzz_*.c is a target of libFuzzer's, for which the compiler is clang: see `fuzz` in ./dev.
# Without that it is built to be given what a fuzzer begins with.
fuzz_targets = []
# The libraries that a whole server needs would take long to build for these few files.
decoders = {
    'fuzz_archive': files(
        '../../src/tools/history/archive_object.c', '../../src/cluster/decisions.c',
        '../../src/log/entry.c', '../../src/log/snapshot_format.c',
    ),
    'fuzz_gateway': files(
        '../../src/etcd/gateway/from_json.c', '../../src/etcd/gateway/schema.c',
        '../../src/etcd/gateway/to_json.c',
    ),
    'fuzz_resp_reply': files('../../src/tools/connection/redis_result.c'),
}
foreach name : [
    'fuzz_archive', 'fuzz_cbor', 'fuzz_json', 'fuzz_json_path', 'fuzz_query',
    'fuzz_config', 'fuzz_gateway', 'fuzz_grpc', 'fuzz_http', 'fuzz_native', 'fuzz_rdb', 'fuzz_resp',
    'fuzz_migrate', 'fuzz_resp_reply', 'fuzz_s3', 'fuzz_shell_words', 'fuzz_streams', 'fuzz_time',
    'fuzz_expression', 'fuzz_shards',
]
    fuzz_targets += executable(
        get_option('fuzz') ? name : name + '_replay',
        get_option('fuzz') ? files(name + '.c') : files(name + '.c', 'replay.c'),
        decoders.get(name, []),
        include_directories: include_directories('../wire'),
        link_with: name == 'fuzz_resp' ? [] : [wire_messages, tools_lib, config_lib],
        link_args: get_option('fuzz') ? ['-fsanitize=fuzzer'] : [],
        dependencies: [server, lz4, nghttp2, zlib, zstd],
    )
endforeach

# Clang reports NULL + 0, with which loops over empty slices begin. Tracing comparisons would only
# cost time, since the input consists of seeds.
state_fuzz_args = ['-fno-sanitize=pointer-overflow', '-fno-sanitize-coverage=trace-cmp']
# The state machine, compiled again with tiny limits: see state/README.md.
tiny_features = static_library(
    'tiny_features',
    '../../src/features_store.c',
    include_directories: inc,
    c_args: ['-DKVAPP_TINY=1', '-O2'], # like features_store_lib
)
tiny_state = static_library(
    'tiny_state',
    base_sources, store_sources, types_sources, etcd_state_sources, search_state_sources,
    scripts_state_sources,
    '../../src/redis/state/command_routing.c', '../../src/redis/state/resp/resp_write.c',
    '../../src/redis/state/syntax.c', '../../src/redis/state/translate.c',
    '../../src/sim/generated/arguments.c', '../../src/sim/generated/documents.c',
    '../../src/sim/generated/requests.c',
    'state/batches.c', 'state/etcd.c', 'state/replicas.c', 'state/replies.c', 'state/scripts.c',
    'state/mirror.c', 'state/search.c', 'state/squeeze.c', 'state/steps.c', 'state/streamed.c',
    include_directories: inc,
    link_with: tiny_features,
    c_args: ['-DKVAPP_TINY=1'] + (get_option('fuzz') ? state_fuzz_args : []),
    dependencies: [xxhash, openssl, md, math, stemmer, utf8proc],
)
state_target = executable(
    get_option('fuzz') ? 'fuzz_state' : 'test_state',
    get_option('fuzz') ? 'fuzz_state.c' : 'state/test_state.c',
    include_directories: inc,
    c_args: '-DKVAPP_TINY=1',
    link_with: tiny_state,
    link_args: get_option('fuzz') ? ['-fsanitize=fuzzer'] : [],
)

if get_option('fuzz')
    alias_target('fuzz', fuzz_targets, state_target)
else
    test('fuzz-state', state_target, protocol: 'tap', suite: 'full', timeout: 120)
    test(
        'fuzz-seeds',
        python,
        args: [files('test_seeds.py'), fuzz_targets],
        protocol: 'tap',
        suite: 'full',
        timeout: 120,
        priority: 10,
    )
endif
