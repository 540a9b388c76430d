# Every test prints TAP (cmocka with CMOCKA_MESSAGE_OUTPUT=TAP), so that each case is counted.
#
# `./dev test` has five minutes. What takes long gets 'full' among its suites, and then only
# `./dev test all` runs it.
tap = environment({'CMOCKA_MESSAGE_OUTPUT': 'TAP'})

# Debian's own interpreter: another one in PATH may lack the xxhash module.
python = find_program('/usr/bin/python3')

subdir('unit')
subdir('raft')
subdir('storage')
subdir('wire')
subdir('e2e')
subdir('backup')
subdir('quarantine')
subdir('redis')
subdir('etcd')
subdir('rdb')
subdir('http')
subdir('compat')
subdir('sim')
subdir('tidy')
subdir('fuzz')
