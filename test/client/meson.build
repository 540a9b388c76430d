# Scripted servers.
client_world = static_library(
    'client_world',
    'client_world.c',
    dependencies: [client, state, io, cmocka],
)

foreach file : [
    'test_client.c', 'test_client_admin.c', 'test_client_backup.c', 'test_client_failures.c',
    'test_client_login.c', 'test_client_parts.c', 'test_client_reads.c', 'test_client_sessions.c',
    'test_client_shards.c', 'test_client_trace.c', 'test_client_words.c', 'test_client_write.c',
]
    program = executable(
        fs.stem(file), file,
        link_with: client_world,
        dependencies: [client, cmocka],
    )
    test(fs.stem(file).substring(5), program, kwargs: unit)
endforeach
