# Every test prints TAP (cmocka with CMOCKA_MESSAGE_OUTPUT=TAP), so that each case is counted.
# runner/suite.py explains the suites `full`, `cases` and `releases`.
tap = environment({'CMOCKA_MESSAGE_OUTPUT': 'TAP'})

libcmocka = dependency('cmocka')
cmocka = declare_dependency(
    dependencies: libcmocka,
    link_with: static_library('slow_cases', 'lib/slow_cases.c', dependencies: libcmocka),
    link_args: '-Wl,--wrap=_cmocka_run_group_tests',
)

# runner/suite.py replaces it with its own interpreter, which has the modules of requirements.txt.
python = find_program('python3')

fs = import('fs')

# The arguments of every program that uses lib/tap.py.
binaries = ['--kvapp', kvapp, '--release', meson.project_source_root() / 'build' / 'kvapp']

# A program for each library, with all of it and with the libraries that it may use. It does not link
# if any function of the library calls something above.
foreach name, room : {'base': base, 'io': io, 'raft': raft, 'log': log}
    executable('room_' + name, 'room.c', dependencies: room.as_link_whole())
endforeach

# Each is used by several tests: scripted servers, scenarios for the io library, clusters in the simulated
# world, certificates, whole servers in that world, and a client library without a cluster.
client_world = static_library(
    'client_world',
    'client/client_world.c',
    dependencies: [client, state, io, cmocka],
)
io_scenes = static_library(
    'io_scenes',
    'io/io_end.c', 'io/io_world.c', 'io/sim_cluster.c',
    dependencies: [io, sim_world, cmocka],
)
certificates = static_library('certificates', 'io/certificates.c', dependencies: [openssl, cmocka])
server_cluster = static_library(
    'server_cluster',
    'server/server_cluster.c',
    dependencies: [server, sim_world, cmocka],
)
fake_client = static_library(
    'fake_client',
    'tools/shell/fake_client.c', 'tools/shell/fake_links.c', '../src/client/access.c',
    '../src/client/values.c',
    dependencies: [base, state],
)

# For lib/table_requests.py. The generator has tiny limits, or it would draw values of hundreds of MiB.
executable(
    'draw_requests',
    'lib/draw_requests.c', '../src/sim/generated/arguments.c', '../src/sim/generated/documents.c',
    '../src/sim/generated/requests.c',
    c_args: '-DKVAPP_TINY=1',
    dependencies: [server],
)

# For each directory: its cmocka programs, and what they are linked with.
unit_tests = {
    'base': {
        'tests': [
            'base', 'decimal', 'extended', 'heavy_hitters', 'histogram', 'log_terms', 'number',
            'portable_math', 'regex', 'slabs',
        ],
        'dependencies': [base, state, math],
    },
    'command': {'tests': ['losses'], 'dependencies': state},
    'client': {
        'tests': [
            'client', 'client_admin', 'client_backup', 'client_failures', 'client_login',
            'client_parts', 'client_reads', 'client_sessions', 'client_shards', 'client_trace',
            'client_words', 'client_write',
        ],
        'dependencies': client,
        'helpers': client_world,
    },
    'config': {
        'tests': [
            'cli_config', 'cli_options',
        ],
        'dependencies': [base, jansson, server],
        'helpers': [tools_lib, config_lib, fake_client],
    },
    'front': {
        'tests': [
            'framing', 'gateway_json', 'message_queue', 'metrics_text',
        ],
        'dependencies': [server],
    },
    'front/web': {
        'tests': [
            'pages',
        ],
        'dependencies': server,
    },
    'io': {
        'tests': [
            'fiber', 'io_connect', 'io_file', 'io_memory', 'io_resolver', 'io_sim_dial',
            'io_sim_disk', 'io_sim_network', 'io_sim_world', 'io_stream', 'io_stress', 'io_threads',
            'io_tls', 'io_turn', 'io_worker', 'task', 'uring_direct',
        ],
        'dependencies': [io, sim_world, openssl, threads],
        'helpers': [io_scenes, certificates],
    },
    'node': {
        'tests': [
            'node_cache', 'node_clock', 'node_delays', 'node_memory', 'node_plan',
            'node_quarantine', 'node_waits',
        ],
        'dependencies': server,
    },
    'server': {
        'tests': [
            'client_idle', 'cluster_time', 'cpu_contention', 'embed', 'etcd_duties', 'eviction',
            'founding', 'interface', 'node_log', 'node_parts', 'node_stall', 'node_tls',
            'replace_lost', 'replace_plan', 'reports', 'request_clock', 'small_disk',
            'snapshot_pace', 'tls_members', 'write_phases',
        ],
        'dependencies': [client, server, raft, sim_world, openssl],
        'helpers': [certificates, server_cluster],
    },
    'sim': {
        'tests': [
            'watch',
        ],
        'dependencies': sim,
    },
    'state/access': {
        'tests': [
            'login_throttle',
        ],
        'dependencies': state,
    },
    'state/commands': {
        'tests': [
            'command_iterator', 'executor', 'geo', 'kv_command', 'kv_pure', 'kv_reply',
            'large_elements',
        ],
        'dependencies': state,
    },
    'state/etcd': {
        'tests': [
            'etcd_keyspace', 'etcd_model', 'etcd_range_changes', 'etcd_sizes',
        ],
        'dependencies': state,
    },
    'state/machine': {
        'tests': [
            'kv', 'kv_backups', 'kv_batch', 'kv_call', 'kv_changes', 'kv_collections',
            'kv_compaction', 'kv_compare',
            'kv_databases', 'kv_expiry', 'kv_forget', 'kv_fork', 'kv_functions', 'kv_hash_expiry',
            'kv_hash_model', 'kv_large_strings', 'kv_load', 'kv_memory_scan', 'kv_operations',
            'kv_pauses', 'kv_replicas', 'kv_session', 'kv_session_data', 'kv_shard_search',
            'kv_shards', 'kv_sharing', 'kv_snapshot', 'kv_snapshot_load', 'kv_split', 'kv_uploads',
            'kv_users', 'kv_work', 'scan_cursor', 'sorted_set_algebra',
        ],
        'dependencies': state,
    },
    'state/rdb': {
        'tests': [
            'crc64', 'rdb_values',
        ],
        'dependencies': state,
    },
    'state/redis': {
        'tests': [
            'access',
        ],
        'dependencies': [server],
    },
    'state/scripts': {
        'tests': [
            'library', 'script', 'script_libraries', 'script_patterns',
        ],
        'dependencies': [server, lua],
    },
    'state/search': {
        'tests': [
            'postings', 'query', 'words',
        ],
        'dependencies': state,
    },
    'state/tree': {
        'tests': [
            'elements', 'elements_diff', 'items',
        ],
        'dependencies': state,
    },
    'state/types/json': {
        'tests': [
            'cbor',
        ],
        'dependencies': state,
    },
    'state/types': {
        'tests': [
            'bloom', 'hyperloglog',
        ],
        'dependencies': state,
    },
    'state/values': {
        'tests': [
            'sorted_set', 'string_value',
        ],
        'dependencies': state,
    },
    'tools/backup': {
        'tests': [
            'cli_backup_rotation', 'cli_s3', 'cli_s3_credentials',
        ],
        'dependencies': [base, jansson, server],
        'helpers': [tools_lib, config_lib, fake_client],
    },
    'tools/bench': {
        'tests': [
            'cli_bench',
        ],
        'dependencies': [base, jansson, server],
        'helpers': [tools_lib, config_lib, fake_client],
    },
    'tools/shell': {
        'tests': [
            'cli_commands', 'cli_commands_member', 'cli_commands_types', 'cli_shell_words',
            'cli_top',
        ],
        'dependencies': [base, jansson, server],
        'helpers': [tools_lib, config_lib, fake_client],
    },
}
foreach room, how : unit_tests
    foreach name : how['tests']
        program = executable(
            'test_' + name,
            room / 'test_' + name + '.c',
            link_with: how.get('helpers', []),
            dependencies: [how['dependencies'], cmocka],
        )
        test(name, program, protocol: 'tap', env: tap, timeout: 120)
        # The same cases again, with one end of each connection on a network thread.
        foreach end : name in ['io_stream', 'io_tls'] ? ['server', 'client'] : []
            test(
                '@0@_threads_@1@'.format(name, end), program, protocol: 'tap', suite: 'full',
                env: {'CMOCKA_MESSAGE_OUTPUT': 'TAP', 'KVAPP_TEST_THREADS': end}, timeout: 120,
            )
        endforeach
    endforeach
endforeach

# Every operation at random against a model.
test(
    'kv_model',
    executable('test_kv_model', 'state/machine/test_kv_model.c', 'state/machine/kv_model.c', dependencies: [state, cmocka]),
    protocol: 'tap', env: tap, timeout: 120,
)

# Every allocation of the state machine is counted.
test(
    'kv_memory',
    executable(
        'test_kv_memory', 'state/machine/test_kv_memory.c',
        dependencies: [state, cmocka],
        link_args: '-Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc,--wrap=free',
    ),
    protocol: 'tap', env: tap, timeout: 120,
)

# The simulator counts the allocations of a whole server.
test(
    'memory_limit',
    executable(
        'test_memory_limit', 'server/test_memory_limit.c',
        link_with: server_cluster,
        dependencies: [server, sim, cmocka],
    ),
    protocol: 'tap', env: tap, timeout: 120,
)

test(
    'cli_server',
    executable(
        'test_cli_server',
        'server/test_cli_server.c',
        link_with: [process_lib, tools_lib, config_lib],
        dependencies: [server, jansson, cmocka],
    ),
    protocol: 'tap', env: tap,
)
test(
    'cli_editor_static',
    executable(
        'test_cli_editor_static',
        'tools/shell/test_cli_editor_static.c',
        link_with: tools_lib,
        dependencies: [base, jansson, cmocka],
        link_args: editor_static_args,
    ),
    protocol: 'tap', env: tap,
)
test(
    'app_data_dir_replace',
    executable(
        'test_app_data_dir_replace',
        'tools/recovery/test_app_data_dir_replace.c',
        dependencies: [tools, cmocka],
    ),
    protocol: 'tap', env: tap,
)

benchmark('kv', executable('bench_kv', 'state/machine/bench_kv.c', dependencies: [state]))

subdir('raft')
subdir('storage')
subdir('state/rdb')
subdir('state/search/vector')
subdir('state/types')
subdir('protocol/native')
subdir('protocol/resp')
subdir('node/archive')
subdir('node/quarantine')
subdir('front/redis')
subdir('front/etcd')
subdir('front/web')
subdir('tools/backup')
subdir('tools/console')
subdir('tools/migrate')
subdir('tools/rewind')
subdir('tools/routes')
subdir('tools/undo')
subdir('history')
subdir('config')
subdir('sim')
subdir('e2e')
subdir('shards')
subdir('scale')
subdir('soak')
subdir('compat')
subdir('reference')
subdir('deploy')
subdir('runner')
subdir('tidy')
subdir('fuzz')

# It needs tiny_state from the fuzzers' directory.
if not get_option('fuzz')
    chunks = executable(
        'test_chunks',
        'state/types/json/test_chunks.c',
        include_directories: inc,
        c_args: '-DKVAPP_TINY=1',
        link_with: tiny_state,
        dependencies: cmocka,
    )
    test('chunks', chunks, protocol: 'tap', env: tap, timeout: 120)
endif
