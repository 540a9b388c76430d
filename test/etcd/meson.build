foreach file : [
    'test_etcd_duties.c', 'test_framing.c', 'test_gateway_json.c',
    'state/test_etcd_keyspace.c', 'state/test_etcd_model.c', 'state/test_etcd_range_changes.c',
    'state/test_etcd_sizes.c',
]
    program = executable(
        fs.stem(file), file,
        link_with: server_cluster,
        dependencies: [server, sim_world, cmocka],
    )
    test(fs.stem(file).substring(5), program, kwargs: unit)
endforeach

# etcd's API on real servers, with Debian's etcdctl and plain HTTP. etcd.py has what the tests share.
foreach file : [
    'test_auth.py', 'test_carriers.py', 'test_cluster.py', 'test_gateway.py', 'test_grpc.py',
    'test_leases.py', 'test_limits.py', 'test_old_rules.py', 'test_outage.py', 'test_restart.py',
    'test_services.py', 'test_trouble.py', 'test_whole_state.py',
]
    test('etcd-' + fs.stem(file).substring(5), python, args: [files(file), binaries], kwargs: cases)
endforeach
