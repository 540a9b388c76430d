test('types-modules', python, args: [files('test_modules.py'), binaries], protocol: 'tap', suite: 'cases')
test('types', python, args: [files('test_types.py'), binaries], protocol: 'tap', suite: 'cases', timeout: 120)
test('types-bloom', python, args: [files('test_bloom.py'), binaries], protocol: 'tap', suite: 'cases', timeout: 120)
