foreach file : ['test_cli_bench.c']
    program = executable(
        fs.stem(file), file,
        link_with: cli_helpers,
        dependencies: [base, jansson, server, cmocka],
    )
    test(fs.stem(file).substring(5), program, kwargs: unit)
endforeach
