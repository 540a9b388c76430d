# Regular backups, and buckets: test/e2e/test_backup.py has single ones, restore and recover.
foreach file : [
    'test_archive.py', 'test_aws_settings.py', 'test_bucket.py', 'test_bucket_access.py',
    'test_damage.py', 'test_regular.py',
]
    test(
        'backup-' + fs.stem(file).substring(5),
        python,
        args: [files(file), binaries],
        protocol: 'tap',
        suite: 'cases',
    )
endforeach
