# Every test prints TAP (cmocka with CMOCKA_MESSAGE_OUTPUT=TAP), so that each case is counted.
# runner/suite.py explains the suites `full`, `cases` and `releases`.
tap = environment({'CMOCKA_MESSAGE_OUTPUT': 'TAP'})

libcmocka = dependency('cmocka')
cmocka = declare_dependency(
    dependencies: libcmocka,
    include_directories: include_directories('.'),
    link_with: static_library('slow_cases', 'lib/slow_cases.c', dependencies: libcmocka),
    link_args: '-Wl,--wrap=_cmocka_run_group_tests',
)

# runner/suite.py replaces it with its own interpreter, which has the modules of requirements.txt.
python = find_program('python3')

fs = import('fs')

# The keyword arguments of test() for a cmocka program, and for a program that uses lib/tap.py.
unit = {'protocol': 'tap', 'env': tap, 'timeout': 120}
cases = {'protocol': 'tap', 'suite': 'cases'}

# The arguments of every program that uses lib/tap.py.
binaries = ['--kvapp', kvapp, '--release', meson.project_source_root() / 'build' / 'kvapp']

# A program for each library, with all of it and with the libraries that it may use. It does not link
# if any function of the library calls something above.
foreach name, room : {'base': base, 'io': io, 'raft': raft, 'log': log}
    executable('room_' + name, 'room.c', dependencies: room.as_link_whole())
endforeach
core_features_lib = static_library(
    'core_features',
    '../src/features_store.c', '../src/features_server.c',
    c_args: ['-DKVAPP_CORE_ONLY', '-O2'],
    kwargs: part,
)
executable('room_core', 'room.c', link_whole: [core_libs, core_features_lib])
foreach name, others : {
    'types': [], 'redis': ['types'], 'etcd': [], 'shards': ['types', 'redis'],
    'search': ['types', 'redis', 'shards'], 'scripts': ['types', 'redis', 'shards', 'search'],
}
    libs = core_libs + core_features_lib
    foreach other : others
        libs += libs_of_feature[other]
    endforeach
    executable('room_' + name, 'room.c', link_whole: libs_of_feature[name], link_with: libs)
endforeach

# For lib/table_requests.py. The generator has tiny limits, or it would draw values of hundreds of MiB.
executable(
    'draw_requests',
    'lib/draw_requests.c', '../src/sim/generated/arguments.c', '../src/sim/generated/documents.c',
    '../src/sim/generated/requests.c',
    c_args: '-DKVAPP_TINY=1',
    dependencies: [server],
)

# A directory comes after those whose helpers it uses.
foreach name : [
    'base', 'io', 'raft', 'log', 'store', 'wire', 'cluster', 'server', 'client',
    'tools/shell', 'tools/backup', 'tools/bench', 'tools/history', 'tools/migrate', 'tools/recovery',
    'tools/machine', 'tools/rewind', 'tools/routes', 'tools/undo', 'config',
    'sim', 'e2e', 'scale', 'soak', 'compat', 'reference', 'deploy', 'runner', 'tidy', 'fuzz',
    'types', 'redis', 'etcd', 'shards', 'search', 'scripts', 'console',
]
    subdir(name)
endforeach
