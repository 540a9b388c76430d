# One page for each row of src/config/subcommand_table.c; the program complains if one is missing.
man_pages = ['kvapp.1', 'kvapp.conf.5']
foreach name : [
    'server', 'client', 'console', 'init', 'join', 'config', 'cert', 'migrate', 'import', 'export', 'bench',
    'sim', 'inspect', 'verify', 'restore', 'rewind', 'undo', 'recover', 'reset-admin',
]
    man_pages += 'kvapp-@0@.1'.format(name)
endforeach
man_dirs = []
manual = executable(
    'manual',
    'completion.c', 'manual.c', 'pages.c',
    include_directories: inc,
    implicit_include_directories: false,
    dependencies: [base, config, tools],
)
mandir = get_option('mandir')
data = get_option('datadir')
foreach name : man_pages
    man_dirs += mandir / 'man@0@'.format(name.split('.')[-1])
endforeach
manual_files = custom_target(
    'manual',
    command: [manual, '@OUTPUT@'],
    output: man_pages + ['kvapp', '_kvapp', 'kvapp.fish', 'kvapp.conf'],
    install: true,
    install_dir: man_dirs + [
        data / 'bash-completion' / 'completions',
        data / 'zsh' / 'vendor-completions',
        data / 'fish' / 'vendor_completions.d',
        data / 'doc' / 'kvapp',
    ],
)
