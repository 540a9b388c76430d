# The whole program, as real processes.
storage_tool = executable('storage_tool', 'storage_tool.c', dependencies: [log, state])
foreach file : [
    'test_abuse.py', 'test_audit.py', 'test_backup.py', 'test_basic.py', 'test_catch_up.py',
    'test_cert.py', 'test_client_tls.py', 'test_commands.py', 'test_completion.py',
    'test_clocks.py', 'test_copies.py',
    'test_data_directory.py', 'test_wrong_cluster.py',
    'test_elections.py', 'test_embed.py', 'test_emergencies.py', 'test_failures.py',
    'test_first_start.py', 'test_forward.py', 'test_founding.py',
    'test_full.py', 'test_full_log.py', 'test_health.py', 'test_http.py',
    'test_examples.py', 'test_manual_migration.py', 'test_manual_pages.py',
    'test_init.py', 'test_init_hosts.py', 'test_init_move.py', 'test_initial_admin.py',
    'test_inspect.py', 'test_machine_tools.py',
    'test_lock.py', 'test_members.py', 'test_memory.py', 'test_metrics.py', 'test_monitoring.py',
    'test_network.py', 'test_paths.py', 'test_protections.py', 'test_reads.py', 'test_repair.py',
    'test_minority.py', 'test_reset_admin.py', 'test_trust.py', 'test_trust_hosts.py',
    'test_service.py', 'test_shell.py', 'test_keyspaces.py', 'test_redis_files.py',
    'test_strangers.py',
    'test_signals.py', 'test_snapshot.py', 'test_snapshot_rate.py', 'test_tls.py',
    'test_top.py', 'test_trace.py', 'test_two_clusters.py', 'test_types.py',
    'test_undo_log.py', 'test_withdrawn.py', 'test_witness_procedures.py',
    'test_witness.py', 'test_witness_clients.py', 'test_witness_health.py',
]
    test(
        'e2e-' + fs.stem(file).substring(5),
        python,
        args: [files(file), binaries],
        depends: [storage_tool, example_lock, example_queue, example_embed, kvapp_library,
                  client_library, manual_files],
        protocol: 'tap',
        suite: 'cases',
    )
endforeach
