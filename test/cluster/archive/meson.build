# The servers' side of log archiving: fetching the log, retaining it, and reporting the range.
log_tool = executable('log_tool', 'log_tool.c', dependencies: [client, log, state])
test(
    'archive-log',
    python,
    args: [files('test_log.py'), binaries],
    depends: log_tool,
    protocol: 'tap',
    suite: 'cases',
)
