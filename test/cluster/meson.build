# Whole servers in the simulated world.
server_cluster = static_library(
    'server_cluster',
    'server_cluster.c',
    dependencies: [server, sim_world, cmocka],
)

foreach file : [
    'test_cluster_time.c', 'test_eviction.c', 'test_founding.c', 'test_interface.c',
    'test_node_cache.c', 'test_node_clock.c', 'test_node_delays.c', 'test_node_log.c',
    'test_node_memory.c', 'test_node_parts.c', 'test_node_plan.c', 'test_node_quarantine.c',
    'test_node_stall.c', 'test_node_tls.c', 'test_node_waits.c', 'test_replace_lost.c',
    'test_replace_plan.c', 'test_reports.c', 'test_request_clock.c', 'test_small_disk.c',
    'test_snapshot_pace.c', 'test_tls_members.c', 'test_write_phases.c',
]
    program = executable(
        fs.stem(file), file,
        link_with: [certificates, server_cluster],
        dependencies: [client, server, raft, sim_world, openssl, cmocka],
    )
    test(fs.stem(file).substring(5), program, kwargs: unit)
endforeach

# The simulator counts the allocations of a whole server.
test(
    'memory_limit',
    executable(
        'test_memory_limit', 'test_memory_limit.c',
        link_with: server_cluster,
        dependencies: [server, sim, cmocka],
    ),
    kwargs: unit,
)

subdir('archive')
subdir('quarantine')
