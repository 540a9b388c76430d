# `kvapp server`, which is not part of libkvapp.
process_sources = files(
    'audit.c',
    'cluster_options.c',
    'config_reload.c',
    'founding_guard.c',
    'initial_password.c',
    'line_writer.c',
    'log.c',
    'server.c',
    'server_review.c',
    'service_manager.c',
    'settings.c',
    '../option_checks/server_check.c',
    '../option_checks/server_options.c',
    '../option_checks/shard_check.c',
)
process_lib = static_library(
    'process',
    process_sources,
    dependencies: [jansson, openssl],
    kwargs: part,
)
