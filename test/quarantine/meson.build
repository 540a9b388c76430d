# Requests that crash servers. kvapp_planted is kvapp with the bugs of planted_bugs.c.
kvapp_planted = executable(
    'kvapp_planted',
    'planted_bugs.c',
    objects: kvapp.extract_all_objects(recursive: false),
    include_directories: inc,
    dependencies: [base, server, cli, sim, watch, pages, storage, kv, wire, io, openssl],
    link_args: ['-Wl,--wrap=call_execute,--wrap=redis_translate,--wrap=redis_render'],
)
foreach name, how : {'quarantine': {'timeout': 600}}
    foreach backend : ['uring', 'portable']
        test(
            '@0@-@1@'.format(name, backend),
            python,
            args: [files('test_@0@.py'.format(name)), '--kvapp', kvapp, '--io', backend],
            depends: kvapp_planted,
            protocol: 'tap',
            suite: ['e2e', 'full'],
            timeout: how['timeout'],
            priority: 28,
        )
    endforeach
endforeach
