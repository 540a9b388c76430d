# etcd's API on real servers, with Debian's etcdctl and plain HTTP. etcd.py has what the tests share.
foreach name, how : {
    'gateway': {'timeout': 120},
    'auth': {'timeout': 240},
    'cluster': {'timeout': 240},
    'services': {'timeout': 300},
    'trouble': {'timeout': 420},
    'grpc': {'timeout': 240},
}
    test(
        'etcd-' + name,
        python,
        args: [files('test_@0@.py'.format(name)), binaries],
        protocol: 'tap',
        suite: 'cases',
        timeout: how['timeout'],
    )
endforeach
