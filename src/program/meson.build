program_lib = static_library(
    'program',
    'config_save.c',
    'founding_record.c',
    'destination.c',
    'interrupt.c',
    'line_input.c',
    'password.c',
    include_directories: inc,
    implicit_include_directories: false,
    dependencies: [base],
    override_options: cold_options,
)
program = declare_dependency(
    link_with: program_lib,
    include_directories: inc,
    dependencies: [base, config, storage],
)
