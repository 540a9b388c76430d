# Each fuzz_*.c is a target of libFuzzer's, for which the compiler is clang: see `fuzz` in ./dev.
# Without that it is built to be given what a fuzzer begins with.
fuzz_targets = []
# The libraries that a whole server needs would take long to build for these few files.
decoders = {
    'fuzz_gateway': files(
        '../../src/front/etcd/gateway/from_json.c', '../../src/front/etcd/gateway/schema.c',
        '../../src/front/etcd/gateway/to_json.c', '../../src/front/http/http_body.c',
    ),
    'fuzz_grpc': files('../../src/front/etcd/grpc/framing.c'),
    'fuzz_http': files('../../src/front/http/http_request.c'),
}
foreach name : ['fuzz_config', 'fuzz_gateway', 'fuzz_grpc', 'fuzz_http', 'fuzz_native', 'fuzz_rdb', 'fuzz_resp']
    fuzz_targets += executable(
        get_option('fuzz') ? name : name + '_replay',
        get_option('fuzz') ? files(name + '.c') : files(name + '.c', 'replay.c'),
        decoders.get(name, []),
        include_directories: include_directories('../wire'),
        link_with: [wire_messages, cli_lib],
        link_args: get_option('fuzz') ? ['-fsanitize=fuzzer'] : [],
        dependencies: [wire, redis, kv],
    )
endforeach
if get_option('fuzz')
    alias_target('fuzz', fuzz_targets)
else
    test(
        'fuzz-seeds',
        python,
        args: [files('test_seeds.py'), fuzz_targets],
        protocol: 'tap',
        timeout: 120,
    )
endif
