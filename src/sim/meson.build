sim_lib = static_library(
    'sim',
    'catch_up.c', 'clocks.c', 'cluster.c', 'collection_clients.c', 'collection_requests.c',
    'durability.c', 'faults.c', 'history_steps.c', 'internals.c', 'linearizable_history.c',
    'linearizable_log.c', 'liveness.c', 'memory_faults.c', 'model.c', 'model_collections.c',
    'model_sessions.c', 'network_faults.c', 'operator.c', 'quorums.c', 'redis_clients.c',
    'redis_link.c', 'redis_pipeline.c', 'redis_pipeline_check.c', 'redis_replies.c',
    'redis_scripts.c', 'reference_log.c', 'rights_clients.c', 'script_clients.c',
    'uploads/model_uploads.c', 'uploads/upload_client.c',
    'server_checks.c', 'sim.c', 'subscription_clients.c',
    'change_clients.c',
    'unmounted.c', 'workload.c', 'workload_values.c',
    'cache/cache_client.c', 'cache/model_cache.c',
    include_directories: inc,
    dependencies: [base, server, client, kv, storage, raft, wire, redis, io_sim],
)
sim = declare_dependency(link_with: sim_lib, include_directories: inc, dependencies: [base, io_sim])
