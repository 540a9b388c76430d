# Programs that use the libraries, each of which a test in test/e2e runs.
example_lock = executable('lock', 'lock.c', dependencies: kvapp_client_dep)
example_queue = executable('queue', 'queue.c', dependencies: kvapp_client_dep)
example_embed = executable(
    'embed',
    'embed.c',
    include_directories: include_directories('../include'),
    link_with: kvapp_library,
    dependencies: threads,
)
