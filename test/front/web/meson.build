test(
    'http-request',
    executable(
        'test_request',
        'test_request.c', '../../protocol/resp/notation.c',
        dependencies: [server, cmocka],
    ),
    args: meson.current_source_dir(),
    protocol: 'tap',
    env: tap,
)

foreach file : [
    'test_browse.py', 'test_browse_search.py', 'test_browser.py', 'test_decoders.py',
    'test_browse_documents.py', 'test_browse_indexes.py', 'test_memory.py', 'test_names.py',
    'test_panels.py', 'test_session.py',
    'test_activity_page.py', 'test_commands_page.py',
    'test_formats.py', 'test_formats_fuzz.py',
    'test_command_route.py', 'test_editing.py',
]
    test(
        'http-' + fs.stem(file).substring(5),
        python,
        args: [files(file), binaries],
        protocol: 'tap',
        suite: 'cases',
    )
endforeach
