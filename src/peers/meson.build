peers_lib = static_library(
    'peers',
    'admission.c', 'append_send.c', 'empty_log.c', 'forward.c', 'forward_replicas.c', 'handshake.c',
    'forward_admin.c', 'forward_keepalive.c', 'forward_loans.c', 'forward_respond.c',
    'large_responses.c',
    'inbound.c', 'inbox.c', 'join.c', 'outbound.c', 'peers.c', 'replace_lost.c', 'reports.c',
    'snapshot_receive.c', 'snapshot_send.c', 'tls.c', 'wrong_port.c',
    include_directories: inc,
    dependencies: [base, node, raft, storage, kv, wire, redis, scripts, io],
)
peers = declare_dependency(link_with: peers_lib, include_directories: inc)
