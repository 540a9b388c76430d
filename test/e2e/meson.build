# The whole program, on each backend. The long ones start first, so that none waits at the end.
# `quick` names the one backend with which it is among the quick tests, too.
e2e = {
    'failures': {'timeout': 300, 'priority': 30, 'quick': 'portable'},
    'abuse': {'timeout': 240, 'priority': 20},
    'snapshot': {'timeout': 300, 'priority': 25},
    'catch_up': {'timeout': 100, 'priority': 12},
    'network': {'timeout': 90, 'priority': 6},
    'forward': {'timeout': 60, 'priority': 5, 'quick': 'portable'},
    'config': {'timeout': 90, 'priority': 5, 'quick': 'portable'},
    'options': {'timeout': 240, 'priority': 15},
    'full': {'timeout': 240, 'priority': 14},
    'memory': {'timeout': 120, 'priority': 12},
    'full_replies': {'timeout': 120, 'priority': 8, 'quick': 'portable'},
    'backup': {'timeout': 300, 'priority': 18},
    'paths': {'timeout': 60, 'priority': 5, 'quick': 'portable'},
    'signals': {'timeout': 60, 'priority': 5, 'quick': 'portable'},
    'repair': {'timeout': 240, 'priority': 14},
    'two_clusters': {'timeout': 180, 'priority': 6},
    'inspect': {'timeout': 180, 'priority': 12},
    'members': {'timeout': 300, 'priority': 22},
    'basic': {'timeout': 180, 'priority': 10, 'quick': 'portable'},
    'reads': {'timeout': 180, 'priority': 10},
    'commands': {'timeout': 60, 'priority': 5, 'quick': 'portable'},
    'service': {'timeout': 60, 'priority': 5, 'quick': 'portable'},
    'completion': {'timeout': 60, 'priority': 5, 'quick': 'portable'},
    'shell': {'timeout': 120, 'priority': 5},
    'types': {'timeout': 60, 'priority': 5, 'quick': 'portable'},
    'lock': {'timeout': 120, 'priority': 5},
    'embed': {'timeout': 120, 'priority': 5, 'quick': 'portable'},
    'client_tls': {'timeout': 120, 'priority': 6},
    'cert': {'timeout': 60, 'priority': 5, 'quick': 'portable'},
    'http': {'timeout': 180, 'priority': 8},
    'metrics': {'timeout': 120, 'priority': 5, 'quick': 'portable'},
    'tls': {'timeout': 120, 'priority': 8},
    'health': {'timeout': 90, 'priority': 5, 'quick': 'uring'},
    'elections': {'timeout': 60, 'priority': 5, 'quick': 'uring'},
    'audit': {'timeout': 60, 'priority': 5, 'quick': 'portable'},
    'monitoring': {'timeout': 60, 'priority': 5, 'quick': 'portable'},
    'trace': {'timeout': 60, 'priority': 5, 'quick': 'portable'},
    'top': {'timeout': 90, 'priority': 5, 'quick': 'portable'},
}
storage_tool = executable('storage_tool', 'storage_tool.c', dependencies: [storage, kv])
foreach name, how : e2e
    foreach backend : ['uring', 'portable']
        test(
            'e2e-@0@-@1@'.format(name, backend),
            python,
            args: [
                files('test_@0@.py'.format(name)),
                '--kvapp', kvapp,
                '--release', meson.project_source_root() / 'build' / 'kvapp',
                '--io', backend,
            ],
            depends: [
                storage_tool, example_lock, example_queue, example_embed, kvapp_library, manual_files,
            ],
            protocol: 'tap',
            suite: ['e2e'] + (how.get('quick', '') == backend ? [] : ['full']),
            timeout: how['timeout'],
            priority: how['priority'],
        )
    endforeach
endforeach

# Machines with one or two cores have no network threads by default.
foreach name, backend : {'abuse': 'uring', 'tls': 'portable'}
    test(
        'e2e-@0@-threads'.format(name),
        python,
        args: [
            files('test_@0@.py'.format(name)),
            '--kvapp', kvapp,
            '--release', meson.project_source_root() / 'build' / 'kvapp',
            '--io', backend,
            '--network-threads', '2',
        ],
        protocol: 'tap',
        suite: ['e2e', 'full'],
        timeout: e2e[name]['timeout'],
        priority: e2e[name]['priority'],
    )
endforeach
