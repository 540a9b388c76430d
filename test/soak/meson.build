# The soak test's own checks. `./dev soak` runs the soak test.
test('soak-promises', python, args: [files('test_promises.py'), binaries], protocol: 'tap',
     suite: 'cases')
