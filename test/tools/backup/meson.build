foreach file : ['test_cli_backup_rotation.c', 'test_cli_s3.c', 'test_cli_s3_credentials.c']
    program = executable(
        fs.stem(file), file,
        link_with: cli_helpers,
        dependencies: [base, jansson, server, cmocka],
    )
    test(fs.stem(file).substring(5), program, kwargs: unit)
endforeach

# Regular backups, and buckets: test/e2e/test_backup.py has single ones, restore and recover.
foreach file : [
    'test_archive.py', 'test_aws_settings.py', 'test_bucket.py', 'test_bucket_access.py',
    'test_damage.py', 'test_regular.py',
]
    test('backup-' + fs.stem(file).substring(5), python, args: [files(file), binaries], kwargs: cases)
endforeach
