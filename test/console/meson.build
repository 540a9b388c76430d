foreach file : ['test_pages.c']
    program = executable(fs.stem(file), file, dependencies: [server, cmocka])
    test(fs.stem(file).substring(5), program, kwargs: unit)
endforeach
test(
    'http-request',
    executable(
        'test_request',
        'test_request.c', '../redis/state/notation.c',
        dependencies: [server, cmocka],
    ),
    args: meson.current_source_dir(),
    kwargs: unit,
)

# The pages and their routes on real servers.
foreach file : [
    'test_activity_page.py', 'test_browse.py', 'test_browse_documents.py', 'test_browse_indexes.py',
    'test_browse_search.py', 'test_browser.py', 'test_command_route.py', 'test_commands_page.py',
    'test_decoders.py', 'test_editing.py', 'test_exact_edits.py', 'test_formats.py',
    'test_formats_fuzz.py', 'test_memory.py', 'test_names.py', 'test_panels.py',
    'test_random_edits.py', 'test_session.py',
]
    test('http-' + fs.stem(file).substring(5), python, args: [files(file), binaries], kwargs: cases)
endforeach

foreach file : [
    'test_exact_edits.py', 'test_random_edits.py', '../shards/test_cluster_page.py',
    '../shards/test_console_pages.py',
]
    test(
        'firefox-' + fs.stem(file).substring(5),
        python,
        args: [files(file), binaries],
        env: {'KVAPP_BROWSER': 'firefox'},
        kwargs: cases,
    )
endforeach

# `kvapp console`.
foreach file : [
    'proxy/test_access.py', 'proxy/test_failover.py', 'proxy/test_page.py', 'proxy/test_startup.py',
    'proxy/test_streams.py',
]
    test('console-' + fs.stem(file).substring(5), python, args: [files(file), binaries], kwargs: cases)
endforeach
