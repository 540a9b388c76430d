# Regular backups, and buckets: test/e2e/test_backup.py has single ones, restore and recover.
foreach name, how : {'regular': {'timeout': 300}, 'bucket': {'timeout': 240}}
    test(
        'backup-' + name,
        python,
        args: [files('test_@0@.py'.format(name)), binaries],
        protocol: 'tap',
        suite: 'cases',
        timeout: how['timeout'],
    )
endforeach
