# How ./dev provides packages, on mock systems.
test('dev', python, args: [files('test_dev.py'), binaries], protocol: 'tap', suite: 'cases')
# What ./dev release refuses and leaves behind, with mock builds.
test('staging', python, args: [files('test_staging.py'), binaries], protocol: 'tap', suite: 'cases')
# Which binary ./dev start runs, and what a build prints, with a mock project.
test('building', python, args: [files('test_building.py'), binaries], protocol: 'tap', suite: 'cases')
