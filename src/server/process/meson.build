process_lib = static_library(
    'process',
    'audit.c',
    'cluster_options.c',
    'line_writer.c',
    'log.c',
    'machine_check.c',
    'server.c',
    'server_check.c',
    'server_options.c',
    'service_manager.c',
    'settings.c',
    include_directories: inc,
    implicit_include_directories: false,
    dependencies: [base, config, server, storage, io, jansson, openssl],
)
process = declare_dependency(
    link_with: process_lib,
    include_directories: inc,
    dependencies: [base, config, server, storage, io, jansson, openssl],
)
