# What the released versions promised: their data, programs, commands and servers go on working.
compat_replay = executable('replay', 'replay.c', dependencies: [storage, kv])
compat_program = executable(
    'program',
    'program.c',
    'program_bd824df.c',
    'program_4b95f18.c',
    'program_732657f8.c',
    # Fields that came later are left out of its initialisers.
    c_args: '-Wno-missing-field-initializers',
    include_directories: include_directories('../../include'),
    link_with: kvapp_library,
    dependencies: threads,
)
compat = {
    'program': {'timeout': 60, 'depends': [compat_program]},
    'samples': {'timeout': 120, 'depends': [compat_replay]},
    'surface': {'timeout': 60},
    # Builds the released versions first, and so starts before all others.
    'upgrade': {'timeout': 1800, 'full': true, 'priority': 40},
}
foreach name, how : compat
    test(
        'compat-' + name,
        python,
        args: [
            files('test_@0@.py'.format(name)),
            '--kvapp', kvapp,
            '--release', meson.project_source_root() / 'build' / 'kvapp',
            '--io', 'portable',
        ],
        depends: how.get('depends', []),
        protocol: 'tap',
        suite: ['cases'] + (how.get('full', false) ? ['releases'] : []),
        timeout: how['timeout'],
        priority: how.get('priority', 0),
    )
endforeach
