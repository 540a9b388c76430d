subdir('protocol')

# Whole servers, compared with redis-server and used by real clients. `quick` as in test/e2e.
hiredis = dependency('hiredis', required: false)
if hiredis.found()
    executable('hiredis_client', 'clients/hiredis_client.c', dependencies: hiredis)
endif
redis_suites = {
    'redis': {'timeout': 300, 'priority': 24, 'backends': ['uring', 'portable']},
    'server': {'timeout': 60, 'priority': 8, 'backends': ['uring'], 'quick': 'uring'},
    'pubsub': {
        'timeout': 240, 'priority': 14, 'backends': ['uring', 'portable'],
    },
    'waits': {'timeout': 180, 'priority': 12, 'backends': ['uring', 'portable']},
    'large_strings': {'timeout': 300, 'priority': 10, 'backends': ['uring'], 'folder': 'clients'},
    'restarts': {'timeout': 300, 'priority': 12, 'backends': ['uring']},
    'users': {'timeout': 120, 'priority': 6, 'backends': ['uring'], 'quick': 'uring'},
    'admin': {'timeout': 60, 'priority': 5, 'backends': ['uring']},
    'connections': {'timeout': 60, 'priority': 5, 'backends': ['uring'], 'quick': 'uring'},
    'tracking': {'timeout': 120, 'priority': 8, 'backends': ['uring']},
    'sentinel': {'timeout': 60, 'priority': 5, 'backends': ['uring'], 'folder': 'clients'},
    'events': {'timeout': 60, 'priority': 5, 'backends': ['uring'], 'quick': 'uring'},
    'cache': {'timeout': 180, 'priority': 10, 'backends': ['uring'], 'folder': 'clients'},
    'budgets': {
        'timeout': 180, 'priority': 10, 'backends': ['uring'], 'quick': 'uring', 'folder': 'clients',
    },
    'scaling': {
        'timeout': 400, 'priority': 10, 'backends': ['uring', 'portable'], 'folder': 'clients',
    },
    'containers': {'timeout': 900, 'priority': 26, 'backends': ['uring'], 'folder': 'clients'},
    'reclaim': {'timeout': 240, 'priority': 12, 'backends': ['uring'], 'folder': 'clients'},
    'change_stream': {'timeout': 120, 'priority': 5, 'backends': ['uring'], 'folder': 'clients'},
    'newer': {
        'timeout': 60, 'priority': 5, 'backends': ['uring'], 'quick': 'uring',
        'folder': 'clients',
    },
    'databases': {'timeout': 60, 'priority': 5, 'backends': ['uring'], 'quick': 'uring'},
    'scripts': {
        'timeout': 120, 'priority': 12, 'backends': ['uring', 'portable'], 'quick': 'portable',
    },
    'pipelines': {
        'timeout': 120, 'priority': 8, 'backends': ['uring'], 'quick': 'uring', 'folder': 'clients',
    },
    'large_requests': {'timeout': 400, 'priority': 14, 'backends': ['uring'], 'folder': 'clients'},
    'functions': {'timeout': 120, 'priority': 6, 'backends': ['portable'], 'quick': 'portable'},
    'differential': {
        'timeout': 240, 'priority': 16, 'backends': ['uring', 'portable'], 'quick': 'portable',
    },
    # Most of its time is the clients'.
    'clients': {
        'timeout': 600, 'priority': 28, 'backends': ['portable'], 'folder': 'clients',
    },
}
foreach name, how : redis_suites
    test(
        'redis-' + name,
        python,
        args: [files(how.get('folder', '') / 'test_@0@.py'.format(name)), binaries],
        protocol: 'tap',
        suite: 'cases',
        timeout: how['timeout'],
    )
endforeach
