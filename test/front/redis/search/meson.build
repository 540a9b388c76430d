# The FT.* commands on whole servers.
foreach file : [
]
    test(
        'search-' + fs.stem(file).substring(5),
        python,
        args: [files(file), binaries],
        protocol: 'tap',
        suite: 'cases',
    )
endforeach
