foreach file : ['test_cli_config.c', 'test_cli_options.c']
    program = executable(
        fs.stem(file), file,
        link_with: cli_helpers,
        dependencies: [base, jansson, server, cmocka],
    )
    test(fs.stem(file).substring(5), program, kwargs: unit)
endforeach

# Options, configuration files and cluster-wide settings on real servers.
foreach file : ['test_config.py', 'test_options.py', 'test_review.py', 'test_settings.py']
    test('e2e-' + fs.stem(file).substring(5), python, args: [files(file), binaries], kwargs: cases)
endforeach
