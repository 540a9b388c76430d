# A client library without a cluster.
fake_client = static_library(
    'fake_client',
    'fake_client.c', 'fake_links.c', '../../../src/client/access.c',
    '../../../src/client/values.c',
    dependencies: [base, state],
)
cli_helpers = [tools_lib, config_lib, fake_client]

foreach file : [
    'test_cli_commands.c', 'test_cli_commands_member.c', 'test_cli_commands_types.c',
    'test_cli_shell_words.c', 'test_cli_top.c',
]
    program = executable(
        fs.stem(file), file,
        link_with: cli_helpers,
        dependencies: [base, jansson, server, cmocka],
    )
    test(fs.stem(file).substring(5), program, kwargs: unit)
endforeach

test(
    'cli_editor_static',
    executable(
        'test_cli_editor_static',
        'test_cli_editor_static.c',
        link_with: tools_lib,
        dependencies: [base, jansson, cmocka],
        link_args: editor_static_args,
    ),
    kwargs: unit,
)
