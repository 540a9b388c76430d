# How ./dev provides packages, on mock systems.
test('dev', python, args: [files('test_dev.py'), binaries], protocol: 'tap', suite: 'cases')
