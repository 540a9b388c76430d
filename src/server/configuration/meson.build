server_configuration_lib = static_library(
    'server_configuration',
    'server_check.c',
    'server_options.c',
    'shard_check.c',
    include_directories: inc,
    implicit_include_directories: false,
    dependencies: [base, config, server, node, store],
    override_options: cold_options,
)
server_configuration = declare_dependency(link_with: server_configuration_lib, include_directories: inc)
