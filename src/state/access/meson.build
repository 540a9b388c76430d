access_sources = files(
    'administrator.c',
    'check.c',
    'command_set.c',
    'describe.c',
    'login_throttle.c',
    'prepare.c',
    'redis_commands.c',
    'selector.c',
    'user.c',
)
access_lib = static_library(
    'access',
    access_sources,
    include_directories: inc,
    dependencies: [base, md],
)
access = declare_dependency(link_with: access_lib, include_directories: inc, dependencies: base)
