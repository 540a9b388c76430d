# Scenarios, and clusters in the simulated world.
io_scenes = static_library(
    'io_scenes',
    'io_end.c', 'io_world.c', 'sim_cluster.c',
    dependencies: [io, sim_world, cmocka],
)
# The tests of the cluster use these, too.
certificates = static_library('certificates', 'certificates.c', dependencies: [openssl, cmocka])

foreach file : [
    'test_fiber.c', 'test_io_connect.c', 'test_io_file.c', 'test_io_memory.c', 'test_io_resolver.c',
    'test_io_sim_dial.c', 'test_io_sim_disk.c', 'test_io_sim_network.c', 'test_io_sim_world.c',
    'test_io_stream.c', 'test_io_stress.c', 'test_io_threads.c', 'test_io_tls.c', 'test_io_turn.c',
    'test_io_worker.c', 'test_task.c', 'test_uring_direct.c',
]
    program = executable(
        fs.stem(file), file,
        link_with: [io_scenes, certificates],
        dependencies: [io, sim_world, openssl, threads, cmocka],
    )
    test(fs.stem(file).substring(5), program, kwargs: unit)
    # The same cases again, with one end of each connection on a network thread.
    foreach end : file in ['test_io_stream.c', 'test_io_tls.c'] ? ['server', 'client'] : []
        test(
            '@0@_threads_@1@'.format(fs.stem(file).substring(5), end), program,
            env: {'CMOCKA_MESSAGE_OUTPUT': 'TAP', 'KVAPP_TEST_THREADS': end},
            protocol: 'tap', suite: 'full', timeout: 120,
        )
    endforeach
endforeach
