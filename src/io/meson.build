io_lib = static_library(
    'io',
    'address.c', 'dial.c', 'fiber.c', 'io.c', 'libuv.c', 'libuv_listen.c', 'libuv_stream.c',
    'name_cache.c', 'owner.c', 'port_owner.c', 'posix.c', 'posix_file.c', 'posix_memory.c',
    'posix_process.c', 'resolver.c', 'send_buffer.c', 'tls.c', 'tls_check.c', 'tls_error.c',
    'tls_files.c', 'tls_stream.c', 'uring.c', 'uring_direct.c', 'uring_file.c', 'uring_listen.c',
    'uring_signal.c', 'uring_stream.c', 'uring_wait.c', 'uring_watch.c',
    'crash/guard.c', 'crash/mapping.c',
    'posix_groups.c', 'tls_facts.c', 'threads/call_queue.c', 'threads/proxy.c',
    'threads/thread_listener.c', 'threads/thread_stream.c', 'threads/threads.c',
    'threads/threads_default.c',
    include_directories: inc,
    dependencies: [base, libuv, liburing, openssl, threads],
)
io = declare_dependency(link_with: io_lib, include_directories: inc, dependencies: [base, libuv, liburing, openssl, threads])

# The simulated world: for tests and the simulator only, so a library of its own.
io_sim_lib = static_library(
    'io_sim',
    'sim/sim_directory.c', 'sim/sim_disk.c', 'sim/sim_disk_damage.c', 'sim/sim_file.c',
    'sim/sim_host.c', 'sim/sim_network.c', 'sim/sim_page_cache.c', 'sim/sim_pipe.c',
    'sim/sim_resolver.c', 'sim/sim_stream.c', 'sim/sim_threads.c', 'sim/sim_tls.c', 'sim/sim_world.c',
    include_directories: inc,
    dependencies: io,
)
io_sim = declare_dependency(link_with: io_sim_lib, include_directories: inc, dependencies: io)
