foreach file : [
    'test_access.py', 'test_failover.py', 'test_page.py', 'test_startup.py', 'test_streams.py',
]
    test(
        'console-' + fs.stem(file).substring(5),
        python,
        args: [files(file), binaries],
        protocol: 'tap',
        suite: 'cases',
    )
endforeach
