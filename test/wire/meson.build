wire_messages = static_library(
    'wire_messages',
    'message_text.c', 'messages.c', 'shard_messages.c',
    dependencies: wire,
)
test(
    'wire',
    executable('test_wire', 'test_wire.c', link_with: wire_messages, dependencies: [wire, cmocka]),
    protocol: 'tap',
    env: tap,
)
test(
    'wire-frame-reader',
    executable('test_frame_reader', 'test_frame_reader.c', dependencies: [wire, cmocka]),
    protocol: 'tap',
    env: tap,
)
docs = meson.project_source_root() / 'docs'
# To rewrite the recorded bytes: meson test recorded-bytes --test-args=--rewrite
test(
    'recorded-bytes',
    executable(
        'test_recorded',
        'test_recorded.c',
        link_with: wire_messages,
        dependencies: [wire, state, cmocka],
    ),
    args: [meson.current_source_dir(), docs / 'reference/native-examples.md'],
    protocol: 'tap',
    env: tap,
)
test(
    'protocol-document',
    executable(
        'test_protocol',
        'layout.c', 'test_protocol.c',
        link_with: wire_messages,
        dependencies: [wire, state, log, cmocka],
    ),
    args: [
        docs / 'reference/native-protocol.md', docs / 'reference/native-admin.md',
        docs / 'reference/native-commands.md', docs / 'reference/native-calls.md',
        docs / 'reference/peer-protocol.md', docs / 'reference/disk-formats.md',
        docs / 'reference/call-numbers.md',
    ],
    protocol: 'tap',
    env: tap,
)
