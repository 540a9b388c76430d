server_lib = static_library(
    'server',
    'admin_reset.c',
    'change_options.c',
    'configured_settings.c',
    'defragment.c',
    'last_admin.c',
    'trust.c',
    'observers.c',
    'options.c',
    'own_name.c',
    'parts.c',
    'ports.c',
    'readiness.c',
    'recovery.c',
    'server.c',
    'turn.c',
    include_directories: inc,
    dependencies: [
        base, front_etcd, front_redis, front, peers, shards, node, raft, storage, kv, protocol, redis, scripts, io,
        option_table, front_http, front_statistics,
    ],
)
server = declare_dependency(link_with: server_lib, include_directories: inc)
