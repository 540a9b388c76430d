test(
    'machine_certificates',
    executable(
        'test_machine_certificates',
        'test_machine_certificates.c',
        dependencies: [tools, cmocka],
    ),
    kwargs: unit,
)
