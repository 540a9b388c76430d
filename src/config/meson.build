# The table is part of libkvapp. Only the program has the parser.
option_table_lib = static_library(
    'option_table',
    'option_table.c',
    include_directories: inc,
    implicit_include_directories: false,
    dependencies: [base],
)
option_table = declare_dependency(link_with: option_table_lib, include_directories: inc)

config_lib = static_library(
    'config',
    'config_edit.c',
    'config_example.c',
    'config_file.c',
    'config_text.c',
    'file_data_dir.c',
    'file_shards.c',
    'lookalike.c',
    'options.c',
    'options_environment.c',
    'options_find.c',
    'options_help.c',
    'options_names.c',
    'options_read.c',
    'options_value.c',
    'other_tools.c',
    'redis_conf.c',
    'review.c',
    'review_values.c',
    'review_variables.c',
    'subcommand_table.c',
    'wrap.c',
    include_directories: inc,
    implicit_include_directories: false,
    build_by_default: false,
    dependencies: [base, store, option_table],
    override_options: cold_options,
)
config = declare_dependency(
    link_with: config_lib,
    include_directories: inc,
    dependencies: [base, store, option_table],
)
