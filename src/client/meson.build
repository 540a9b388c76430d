client_lib = static_library(
    'client',
    'access.c', 'activity.c', 'admin.c', 'backup.c', 'calls.c', 'client.c', 'config.c',
    'connection.c', 'endpoints.c', 'login.c', 'loop.c', 'replies.c',
    'requests.c', 'route.c', 'send.c', 'session.c', 'status.c', 'timeouts.c',
    'trace.c', 'upload.c', 'values.c', 'words.c',
    'links/etcd_keys.c', 'links/grpc_client.c', 'links/grpc_link.c', 'links/link.c',
    'links/redis_link.c', 'links/redis_result.c',
    include_directories: inc,
    dependencies: [base, commands, wire, redis, io, nghttp2],
)
client = declare_dependency(
    link_with: client_lib,
    include_directories: inc,
    dependencies: [base, commands, wire, redis, io, nghttp2],
)
