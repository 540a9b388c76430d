# The runner's own tests.
foreach file : ['test_inputs.py', 'test_rotation.py', 'test_same.py', 'test_selection.py']
    test(
        'runner-' + fs.stem(file).substring(5),
        python,
        args: [files(file), binaries],
        protocol: 'tap',
        suite: 'cases',
    )
endforeach
