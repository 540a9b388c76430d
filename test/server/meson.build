foreach file : ['test_client_idle.c', 'test_embed.c']
    program = executable(fs.stem(file), file, dependencies: [client, server, sim_world, cmocka])
    test(fs.stem(file).substring(5), program, kwargs: unit)
endforeach

test(
    'cli_server',
    executable(
        'test_cli_server',
        'test_cli_server.c',
        link_with: [process_lib, tools_lib, config_lib],
        dependencies: [server, jansson, cmocka],
    ),
    kwargs: unit,
)
