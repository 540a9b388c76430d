# What the released versions promised: their data, programs, commands and servers go on working.
compat_replay = executable('replay', 'replay.c', dependencies: [log, state])
compat_program = executable(
    'program',
    'program.c',
    'program_bd824df.c',
    'program_4b95f18.c',
    'program_732657f8.c',
    'program_e33d4c93.c',
    'program_6c11fd36.c',
    'program_e2670409.c',
    'program_834378b9.c',
    # Fields that came later are left out of its initialisers.
    c_args: '-Wno-missing-field-initializers',
    include_directories: include_directories('../../include'),
    link_with: kvapp_library,
    dependencies: threads,
)
foreach name, suites : {
    'configuration': ['releases'], 'floor': [], 'init_upgrade': ['releases'], 'links': [],
    'mixed_disputes': ['releases'], 'mixed_floor': ['releases'], 'mixed_json': ['releases'],
    'mixed_replies': ['releases'], 'mixed_search': ['releases'], 'old_level': ['releases'],
    'open_upgrade': ['releases'], 'program': [], 'redis_version': ['releases'], 'samples': [],
    'surface': [], 'upgrade': ['releases'],
}
    test(
        'compat-' + name,
        python,
        # One variant for all cases, since old versions have no network threads.
        args: [files('test_@0@.py'.format(name)), binaries, '--io', 'portable'],
        depends: [compat_program, compat_replay, kvapp_planted, log_tool],
        protocol: 'tap',
        suite: ['cases'] + suites,
    )
endforeach
