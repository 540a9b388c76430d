front_lib = static_library(
    'front',
    'activity.c', 'audit.c', 'client_buffers.c', 'connections.c', 'front.c', 'spare.c', 'unfinished.c',
    'http/http.c', 'http/http_activity.c',
    'http/http_cluster.c', 'http/http_host.c', 'http/http_pages.c', 'http/http_request.c',
    'http/http_status.c', 'http/metrics.c', 'native/backup.c',
    'native/config.c', 'native/native.c', 'native/native_stats.c', 'http/browser_ports.c',
    'http/http_body.c', 'users/login.c', 'users/login_etcd.c', 'users/login_native.c',
    include_directories: inc,
    dependencies: [base, access, peers, pages, node, storage, kv, wire, redis, io],
)
front = declare_dependency(link_with: front_lib, include_directories: inc)

# Connections of Redis clients.
front_redis_lib = static_library(
    'front_redis',
    'redis/clients/client_kill.c',
    'redis/clients/blocked.c', 'redis/clients/cmd_client.c', 'redis/clients/cmd_tracking.c',
    'redis/clients/key_touches.c',
    'redis/clients/large_replies.c',
    'redis/clients/monitor.c', 'redis/clients/pause.c', 'redis/clients/tracked_prefixes.c',
    'redis/clients/tracking.c', 'redis/clients/tracking_reads.c', 'redis/cmd_acl.c',
    'redis/cmd_cluster.c', 'redis/cmd_connection.c', 'redis/cmd_function.c', 'redis/cmd_info.c',
    'redis/cmd_latency.c', 'redis/cmd_memory.c', 'redis/cmd_scripting.c', 'redis/cmd_sentinel.c',
    'redis/cmd_server.c', 'redis/cmd_slowlog.c', 'redis/cmd_transactions.c', 'redis/cmd_wait.c',
    'redis/command_metrics.c', 'redis/connection.c', 'redis/connection_requests.c',
    'redis/execute.c', 'redis/features.c', 'redis/info_cluster.c', 'redis/info_server.c',
    'redis/info_stats.c', 'redis/login_redis.c',
    'redis/large/large_command.c', 'redis/large/large_value.c', 'redis/large/upload.c',
    'redis/large/large_room.c',
    'redis/members.c', 'redis/pipeline_batch.c', 'redis/pubsub/cmd_pubsub.c',
    'redis/pubsub/large_publish.c', 'redis/pubsub/message_queue.c', 'redis/pubsub/pubsub_clients.c',
    'redis/pubsub/pubsub.c', 'redis/pubsub/pubsub_events.c', 'redis/pubsub/pubsub_peers.c',
    'redis/pubsub/script_messages.c', 'redis/replies.c', 'redis/script_host.c', 'redis/sentinel.c',
    'redis/replication/backlog.c', 'redis/replication/cmd_replication.c',
    'redis/replication/full_copy.c', 'redis/replication/handshake.c', 'redis/replication/replica.c',
    'redis/replication/report.c', 'redis/replication/stream.c',
    'redis/sentinel_role.c', 'redis/server/client_limits.c', 'redis/server/cmd_admin.c',
    'redis/server/cmd_config.c', 'redis/server/cmd_debug.c', 'redis/server/config_of_cluster.c',
    'redis/server/kept_parameters.c',
    'redis/server/parameters.c', 'redis/server_stats.c', 'redis/submit.c',
    include_directories: inc,
    dependencies: [base, access, front, peers, node, storage, kv, wire, redis, scripts, io],
)
front_redis = declare_dependency(link_with: front_redis_lib, include_directories: inc)

# Connections of etcd's clients.
front_etcd_lib = static_library(
    'front_etcd',
    'etcd/call.c', 'etcd/call_stats.c', 'etcd/etcd_front.c',
    'etcd/auth/auth_service.c', 'etcd/auth/token.c', 'etcd/auth/token_expiry.c',
    'etcd/cluster/ask_leader.c', 'etcd/cluster/client_urls.c', 'etcd/cluster/cluster_service.c',
    'etcd/cluster/health.c', 'etcd/cluster/maintenance_service.c', 'etcd/cluster/metrics.c',
    'etcd/cluster/snapshot_service.c',
    'etcd/gateway/exchange.c', 'etcd/gateway/from_json.c', 'etcd/gateway/http1.c',
    'etcd/gateway/http2.c', 'etcd/gateway/pages.c', 'etcd/gateway/response.c',
    'etcd/gateway/schema.c', 'etcd/gateway/to_json.c', 'etcd/gateway/websocket.c',
    'etcd/gateway/websocket_frames.c',
    'etcd/grpc/framing.c', 'etcd/grpc/grpc.c', 'etcd/grpc/gzip.c',
    'etcd/http2/connection.c', 'etcd/http2/headers.c', 'etcd/http2/stream.c',
    'etcd/kv_service.c', 'etcd/lease_service.c', 'etcd/notes.c', 'etcd/rights.c',
    'etcd/services.c', 'etcd/submit.c', 'etcd/auth/users.c', 'etcd/leader/duties.c', 'etcd/leader/outage.c',
    'etcd/lock/contest.c', 'etcd/lock/election_service.c', 'etcd/lock/lock_service.c',
    'etcd/watch/events.c', 'etcd/watch/range_index.c', 'etcd/watch/stream.c', 'etcd/watch/watches.c',
    include_directories: inc,
    dependencies: [base, access, front, peers, node, storage, kv, etcd, wire, io, nghttp2, openssl,
                   zlib],
)
front_etcd = declare_dependency(link_with: front_etcd_lib, include_directories: inc)
