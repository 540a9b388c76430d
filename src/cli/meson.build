cli_sources = files(
    'advice.c', 'client.c', 'command_help.c', 'commands.c',
    'commands_config.c', 'status/commands_health.c', 'commands_member.c',
    'range/commands_range.c', 'redis/commands_types.c', 'commands_users.c', 'commands_keys.c', 'completion.c',
    'range/commands_watch.c', 'redis/commands_redis.c', 'status/info.c', 'redis/notes.c', 'status/overview.c',
    'keyspace/elsewhere.c', 'keyspace/keyspace.c', 'options/option_groups.c',
    'destination.c', 'editor.c', 'editor_static.c', 'escape.c', 'interrupt.c', 'line_input.c',
    'member_output.c', 'other_tools.c', 'output.c', 'output_result.c', 'password.c', 'shell.c',
    'shell_words.c', 'spool.c', 'status/status.c', 'steps.c', 'text_encoding.c', 'text_table.c', 'wrap.c',
    'bench/bench.c', 'bench/bench_report.c', 'bench/bench_value.c', 'top/top.c', 'top/top_output.c',
    'top/top_report.c', 'options/config_edit.c', 'options/config_example.c',
    'options/config_file.c', 'options/config_text.c', 'options/lookalike.c', 'options/options.c',
    'options/options_environment.c', 'options/options_help.c', 'options/options_names.c',
    'options/options_pitfalls.c', 'options/options_read.c', 'options/options_table.c', 'options/options_value.c',
    'options/redis_conf.c', 'options/subcommand_table.c',
    'backup/commands_backup.c',
    'backup/job.c', 'backup/notes.c', 'backup/place.c', 'backup/rotation.c', 'backup/schedule.c',
    's3/exchange.c', 's3/failure.c', 's3/http_response.c', 's3/proxy.c', 's3/request.c', 's3/s3.c',
    's3/settings.c', 's3/signature.c', 's3/xml.c',
)
cli_lib = static_library(
    'cli',
    cli_sources,
    include_directories: inc,
    implicit_include_directories: false,
    dependencies: [base, commands, io, jansson, libedit, openssl],
)
cli = declare_dependency(
    link_with: cli_lib,
    include_directories: inc,
    dependencies: [base, commands, client, io, jansson, libedit, openssl],
)

# Lets editor_static.c answer what libedit asks the C library and libtinfo.
editor_static_args = []
foreach name : [
    'setlocale', 'nl_langinfo', '__ctype_get_mb_cur_max', 'mbrtowc', 'wcrtomb', 'wctomb', 'mbstowcs', 'wcstombs', 'wcwidth',
    'iswalnum', 'iswalpha', 'iswgraph', 'iswprint',
    'tgetent', 'tgetflag', 'tgetnum', 'tgetstr', 'tgoto', 'tputs',
]
    editor_static_args += '-Wl,--wrap=' + name
endforeach
