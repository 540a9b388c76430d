foreach file : [
    'commands/test_kv_call.c', 'commands/test_kv_operations.c', 'commands/test_kv_pure.c',
    'commands/test_scan_cursor.c',
    'encoding/test_command_iterator.c', 'encoding/test_kv_command.c', 'encoding/test_kv_reply.c',
    'encoding/test_losses.c',
    'executor/test_executor.c', 'executor/test_kv_batch.c', 'executor/test_kv_pauses.c',
    'executor/test_kv_work.c',
    'kv/test_kv.c', 'kv/test_kv_compaction.c', 'kv/test_kv_databases.c', 'kv/test_kv_expiry.c',
    'kv/test_kv_forget.c', 'kv/test_kv_fork.c', 'kv/test_kv_memory_scan.c', 'kv/test_kv_replicas.c',
    'kv/test_kv_session.c', 'kv/test_kv_session_data.c', 'kv/test_kv_sharing.c',
    'kv/test_kv_snapshot.c', 'kv/test_kv_snapshot_load.c',
    'large_values/test_kv_large_strings.c', 'large_values/test_kv_uploads.c',
    'large_values/test_large_elements.c',
    'records/test_kv_backups.c', 'records/test_kv_machines.c',
    'slots/test_kv_pins.c', 'slots/test_kv_shards.c', 'slots/test_kv_split.c',
    'strings/test_kv_compare.c',
    'tree/test_elements.c', 'tree/test_elements_diff.c', 'tree/test_items.c',
    'users/test_kv_users.c', 'users/test_login_throttle.c',
    'values/test_string_value.c',
]
    program = executable(fs.stem(file), file, dependencies: [state, cmocka])
    test(fs.stem(file).substring(5), program, kwargs: unit)
endforeach

# Every operation at random against a model.
test(
    'kv_model',
    executable(
        'test_kv_model', 'kv/test_kv_model.c', 'kv/kv_model.c',
        dependencies: [state, cmocka],
    ),
    kwargs: unit,
)

# Every allocation of the state machine is counted.
test(
    'kv_memory',
    executable(
        'test_kv_memory', 'kv/test_kv_memory.c',
        dependencies: [state, cmocka],
        link_args: '-Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc,--wrap=free',
    ),
    kwargs: unit,
)

# All of the store without a feature. It does not link if any function of the store calls one.
test(
    'kv_core_only',
    executable(
        'test_core_only', 'test_core_only.c', '../../src/features_store.c',
        c_args: ['-DKVAPP_CORE_ONLY', '-O2'], # like features_store_lib
        link_whole: store_lib,
        dependencies: [base, cmocka],
    ),
    kwargs: unit,
)

benchmark('kv', executable('bench_kv', 'kv/bench_kv.c', dependencies: [state]))
