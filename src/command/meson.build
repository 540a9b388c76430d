command_lib = static_library(
    'command',
    'command.c',
    'reply.c',
    include_directories: inc,
    dependencies: base,
)
command = declare_dependency(link_with: command_lib, include_directories: inc, dependencies: base)
