# Requests that crash servers. kvapp_planted is kvapp with the bugs of planted_bugs.c.
kvapp_planted = executable(
    'kvapp_planted',
    'planted_bugs.c',
    objects: kvapp.extract_all_objects(recursive: false),
    include_directories: inc,
    dependencies: kvapp_dependencies,
    link_args: ['-Wl,--wrap=call_execute,--wrap=redis_translate,--wrap=redis_render,--wrap=words_next'],
)
test(
    'quarantine',
    python,
    args: [files('test_quarantine.py'), binaries],
    depends: [kvapp_planted, log_tool],
    protocol: 'tap',
    suite: 'cases',
)
test(
    'quarantine-evidence',
    python,
    args: [files('test_evidence.py'), binaries],
    depends: kvapp_planted,
    protocol: 'tap',
    suite: 'cases',
)
foreach name, file : {'divergence': 'test_divergence.py', 'witness': 'test_witness.py'}
    test(
        'quarantine-' + name,
        python,
        args: [files(file), binaries],
        depends: kvapp_planted,
        protocol: 'tap',
        suite: 'cases',
    )
endforeach
