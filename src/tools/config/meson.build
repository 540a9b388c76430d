# `kvapp config` runs the checks of `kvapp server`.
tools_config_lib = static_library(
    'tools_config',
    'config_check.c',
    'machine_check.c',
    'protected_check.c',
    include_directories: inc,
    implicit_include_directories: false,
    dependencies: [process, tools],
    override_options: cold_options,
)
tools_config = declare_dependency(link_with: tools_config_lib, include_directories: inc)
