console_lib = static_library(
    'console',
    'console.c', 'desktop.c', 'discovery.c', 'gate.c', 'relay.c', 'routes.c',
    'socket_owner.c', 'tunnel.c', 'upstreams.c', 'wire.c',
    include_directories: inc,
    implicit_include_directories: false,
    dependencies: [tools, pages],
    override_options: cold_options,
)
tools_console = declare_dependency(link_with: console_lib, dependencies: [tools, pages])
