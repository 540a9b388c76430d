redis_lib = static_library(
    'redis',
    'accounts.c', 'acl_log.c', 'argument_spec.c', 'cmd_command.c', 'command_stats.c',
    'command_table.c', 'container_rows.c', 'refused_rows.c', 'resp_client.c', 'resp_decode.c',
    'resp_write.c', 'secrets.c', 'slowlog.c', 'subscriptions.c', 'syntax.c', 'tracked_keys.c',
    'pattern_index.c', 'translate.c',
    include_directories: inc,
    dependencies: [base, commands],
)
redis = declare_dependency(link_with: redis_lib, include_directories: inc, dependencies: [base, commands])
