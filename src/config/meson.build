# The table is part of libkvapp. Only the program has the parser.
option_table_sources = files(
    'option_table.c',
)
option_table_lib = static_library(
    'option_table',
    option_table_sources,
    kwargs: part,
)

config_sources = files(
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
    'program/config_save.c',
    'program/destination.c',
    'program/founding_record.c',
    'program/interrupt.c',
    'program/line_input.c',
    'program/password.c',
)
config_lib = static_library(
    'config',
    config_sources,
    build_by_default: false,
    override_options: cold_options,
    kwargs: part,
)
