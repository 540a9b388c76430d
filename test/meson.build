# Every test prints TAP (cmocka with CMOCKA_MESSAGE_OUTPUT=TAP), so that each case is counted.
# runner/suite.py explains the suites `full`, `cases` and `releases`.
tap = environment({'CMOCKA_MESSAGE_OUTPUT': 'TAP'})

# Debian's own interpreter: another one in PATH may lack the xxhash module.
python = find_program('/usr/bin/python3')

fs = import('fs')

# The arguments of every program that uses lib/tap.py.
binaries = ['--kvapp', kvapp, '--release', meson.project_source_root() / 'build' / 'kvapp']

subdir('unit')
subdir('raft')
subdir('storage')
subdir('wire')
subdir('e2e')
subdir('backup')
subdir('quarantine')
subdir('redis')
subdir('migration')
subdir('scale')
subdir('etcd')
subdir('rdb')
subdir('http')
subdir('compat')
subdir('sim')
subdir('reference')
subdir('tidy')
subdir('fuzz')
