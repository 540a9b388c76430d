# Options, configuration files and cluster-wide settings on real servers.
foreach file : ['test_config.py', 'test_options.py', 'test_review.py', 'test_settings.py']
    test(
        'e2e-' + fs.stem(file).substring(5),
        python,
        args: [files(file), binaries],
        protocol: 'tap',
        suite: 'cases',
    )
endforeach
