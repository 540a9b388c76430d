redis_lib = static_library(
    'redis',
    'accounts.c',
    'acl_log.c',
    'argument_spec.c',
    'cmd_command.c',
    'command_stats.c',
    'command_table.c',
    'container_rows.c',
    'pattern_index.c',
    'refused_rows.c',
    'secrets.c',
    'subscriptions.c',
    'syntax.c',
    'translate.c',
    include_directories: inc,
    dependencies: [base, store, protocol],
)
redis = declare_dependency(link_with: redis_lib, include_directories: inc, dependencies: [base, store, protocol])
