test('types-json', python, args: [files('test_json.py'), binaries], protocol: 'tap', suite: 'cases', timeout: 120)
test('types-json_model', python, args: [files('test_json_model.py'), binaries], protocol: 'tap', suite: 'cases', timeout: 120)
test('types', python, args: [files('test_types.py'), binaries], protocol: 'tap', suite: 'cases', timeout: 120)
