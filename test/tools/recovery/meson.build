test(
    'app_data_dir_replace',
    executable(
        'test_app_data_dir_replace',
        'test_app_data_dir_replace.c',
        dependencies: [tools, cmocka],
    ),
    kwargs: unit,
)
