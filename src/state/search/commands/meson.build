search_row_sources += files(
    'aggregate_command.c',
    'definition_commands.c',
    'info_command.c',
    'newer_options.c',
    'search_command.c',
)
search_sources += files('index_info.c', 'synonym_dump.c')
