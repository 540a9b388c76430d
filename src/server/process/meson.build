process_lib = static_library(
    'process',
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
    'supervisor.c',
    include_directories: inc,
    implicit_include_directories: false,
    dependencies: [base, config, program, server, server_configuration, storage, io, jansson, openssl],
)
process = declare_dependency(
    link_with: process_lib,
    include_directories: inc,
    dependencies: [base, config, program, server, server_configuration, storage, io, jansson, openssl],
)
