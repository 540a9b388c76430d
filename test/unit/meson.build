# A program for each library of src, with all of it and with the libraries that it may use. It does not
# link if any function of the library calls something above.
foreach name, room : {
    'base': base, 'raft': raft, 'access': access, 'tree': tree, 'values': values, 'rdb': rdb,
    'commands': commands, 'kv': kv, 'io': io, 'io_sim': io_sim, 'storage': storage, 'wire': wire,
    'redis': redis, 'scripts': scripts, 'node': node, 'peers': peers, 'pages': pages,
    'front': front, 'front_redis': front_redis, 'server': server, 'client': client, 'cli': cli,
    'etcd': etcd, 'front_etcd': front_etcd, 'sim': sim, 'watch': watch,
}
    executable('room_' + name, 'room.c', dependencies: room.as_link_whole())
endforeach

# Each is used by several tests: scripted servers, scenarios for the io library, clusters in the simulated
# world, certificates, whole servers in that world, and a client library without a cluster.
client_world = static_library(
    'client_world',
    'client/client_world.c',
    dependencies: [client, kv, io, cmocka],
)
io_scenes = static_library(
    'io_scenes',
    'io/io_end.c', 'io/io_world.c', 'io/sim_cluster.c',
    dependencies: [io, io_sim, cmocka],
)
certificates = static_library('certificates', 'io/certificates.c', dependencies: [openssl, cmocka])
server_cluster = static_library(
    'server_cluster',
    'server/server_cluster.c',
    dependencies: [server, io_sim, cmocka],
)
fake_client = static_library(
    'fake_client',
    'cli/fake_client.c', 'cli/fake_links.c', '../../src/client/values.c',
    dependencies: [base, kv],
)

# For each folder: its tests, and what they are linked with.
unit_tests = {
    'base': {'tests': ['base', 'extended', 'heavy_hitters', 'histogram', 'log_terms', 'number'], 'dependencies': base},
    'access': {'tests': ['guesses'], 'dependencies': access},
    'tree': {'tests': ['elements', 'elements_diff', 'items'], 'dependencies': tree},
    'rdb': {'tests': ['rdb_values'], 'dependencies': rdb},
    'values': {'tests': ['sorted_set', 'string_value'], 'dependencies': values},
    'commands': {
        'tests': ['executor', 'geo', 'kv_command', 'kv_pure', 'kv_reply', 'large_elements'],
        'dependencies': kv,
    },
    'etcd': {'tests': ['etcd_keyspace', 'etcd_model', 'etcd_range_changes', 'etcd_sizes'], 'dependencies': kv},
    'kv': {
        'tests': [
            'kv', 'kv_batch', 'kv_call', 'kv_collections', 'kv_compare', 'kv_databases', 'kv_expiry',
            'kv_forget', 'kv_fork', 'kv_functions', 'kv_hash_expiry', 'kv_hash_model', 'kv_largest', 'kv_load', 'kv_operations', 'kv_pauses', 'kv_replicas', 'kv_session',
            'kv_session_data', 'kv_sharing', 'kv_snapshot', 'kv_snapshot_load', 'kv_users', 'kv_work',
            'kv_backups', 'kv_changes', 'kv_large_strings',
            'kv_uploads',
            'scan_cursor', 'sorted_set_algebra',
        ],
        'dependencies': kv,
    },
    'io': {
        'tests': [
            'fiber', 'io_connect', 'io_file', 'io_memory', 'io_resolver', 'io_sim_dial',
            'io_sim_disk', 'io_sim_network', 'io_sim_world', 'io_stream', 'io_stress', 'io_tls',
            'io_threads', 'io_turn', 'uring_direct',
        ],
        'dependencies': [io, io_sim, openssl, threads],
        'helpers': [io_scenes, certificates],
    },
    'redis': {'tests': ['access'], 'dependencies': [redis, front_redis]},
    'scripts': {
        'tests': ['library', 'script', 'script_libraries', 'script_patterns'],
        'dependencies': [scripts, front_redis, lua],
    },
    'node': {
        'tests': [
            'node_cache', 'node_clock', 'node_delays', 'node_memory', 'node_plan', 'node_quarantine',
            'node_waits',
        ],
        'dependencies': node,
    },
    'pages': {'tests': ['pages'], 'dependencies': pages},
    'front': {'tests': ['framing', 'gateway_json', 'message_queue', 'metrics_text'],
              'dependencies': [front, front_etcd, front_redis]},
    'server': {
        'tests': [
            'client_idle', 'embed', 'node_log', 'node_parts', 'node_stall', 'node_tls', 'replace_lost',
            'replace_plan', 'reports', 'write_phases', 'etcd_duties', 'eviction', 'interface',
        ],
        'dependencies': [client, server, raft, io_sim, openssl],
        'helpers': [certificates, server_cluster],
    },
    'client': {
        'tests': [
            'client', 'client_admin', 'client_backup', 'client_failures', 'client_login',
            'client_parts', 'client_reads', 'client_sessions', 'client_trace', 'client_words',
            'client_write',
        ],
        'dependencies': client,
        'helpers': client_world,
    },
    'watch': {'tests': ['watch'], 'dependencies': watch},
    'cli': {
        'tests': [
            'cli_backup_rotation', 'cli_bench', 'cli_commands', 'cli_commands_member', 'cli_commands_types', 'cli_config',
            'cli_options', 'cli_s3', 'cli_shell_words', 'cli_top',
        ],
        'dependencies': [base, jansson],
        'helpers': [cli_lib, fake_client],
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
    executable('test_kv_model', 'kv/test_kv_model.c', 'kv/kv_model.c', dependencies: [kv, cmocka]),
    protocol: 'tap', env: tap, timeout: 120,
)

# Every allocation of the state machine is counted.
test(
    'kv_memory',
    executable(
        'test_kv_memory', 'kv/test_kv_memory.c',
        dependencies: [kv, cmocka],
        link_args: '-Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc,--wrap=free',
    ),
    protocol: 'tap', env: tap, timeout: 120,
)

# Parts of the program itself, which is no library.
test(
    'cli_server',
    executable(
        'test_cli_server',
        'app/test_cli_server.c', '../../src/app/line_writer.c', '../../src/app/log.c',
        '../../src/app/server_options.c',
        link_with: cli_lib,
        dependencies: [base, jansson, cmocka],
    ),
    protocol: 'tap', env: tap,
)
test(
    'cli_editor_static',
    executable(
        'test_cli_editor_static',
        'cli/test_cli_editor_static.c',
        link_with: cli_lib,
        dependencies: [base, jansson, cmocka],
        link_args: editor_static_args,
    ),
    protocol: 'tap', env: tap,
)
test(
    'app_data_dir_replace',
    executable(
        'test_app_data_dir_replace',
        'app/test_app_data_dir_replace.c', '../../src/app/data_dir_replace.c',
        dependencies: [base, storage, cmocka],
    ),
    protocol: 'tap', env: tap,
)

benchmark('kv', executable('bench_kv', 'kv/bench_kv.c', dependencies: [kv]))
