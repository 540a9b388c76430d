test('types', python, args: [files('test_types.py'), binaries], protocol: 'tap', suite: 'cases', timeout: 120)
