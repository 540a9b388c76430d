# A sample of the comparison with redis-server on large collections.
test('scale', python, args: [files('test_scale.py'), binaries], protocol: 'tap', suite: 'cases')
