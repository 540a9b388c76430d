types_sources += files(
    'field_request.c',
    'hash.c',
    'hash_effects.c',
    'hash_expiry.c',
    'hash_fields.c',
    'hash_kind.c',
    'hash_rdb.c',
    'hash_repair.c',
)
