/*
 * Decides whether a key is a document of an index, and extracts the values of its fields. This is
 * deterministic, so that FT.DROPINDEX DD deletes the same keys on every server.
 */
#ifndef SEARCH_STATE_EXTRACT_H
#define SEARCH_STATE_EXTRACT_H

#include "search/state/exact_number.h"
#include "search/state/source.h"

enum extract_result {
    EXTRACT_DOCUMENT,
    EXTRACT_NOT_COVERED, /* The key is missing, or its name, type, revision or the FILTER differ. */
    EXTRACT_INVALID,     /* A value cannot be indexed, which excludes the whole key. */
};

struct geo_position {
    double longitude;
    double latitude;
};

struct field_value {
    uint32_t field;
    bool is_missing; /* The field has no value. Only for FIELD_INDEXMISSING. */
    union {
        struct slice bytes; /* of a TAG before it is split, a TEXT or a VECTOR */
        struct exact_number number;
        struct geo_position position;
    };
};

/* A zeroed struct is ready. Its content is valid until the next call, or a write to the map. */
struct extraction {
    struct field_value *values; /* in the order of the fields */
    size_t count;
    size_t capacity;
    struct arena copies;
    bool trusts_vectors;  /* The caller sets it if the key has been validated before. */
    bool rounds_integers; /* The caller sets it for a FILTER in an old log entry: formula.h. */
    unsigned language;
    double score;
    uint64_t expires_ms; /* when the key or one of its fields expires next; or UINT64_MAX */
    /* For EXTRACT_INVALID: */
    struct search_error error;
    uint32_t failed_field;
};

/* Opens the key in `source`. The result is meaningless if this sets the status of its reply. */
enum extract_result extract_document(struct extraction *extraction, struct source *source,
                                     const struct schema *schema, struct slice key);

/* Extracts only one field of the open source. Returns false if a value is invalid. */
bool extract_field(struct extraction *extraction, struct source *source,
                   const struct schema_field *field);

/* Extracts only the vectors of a key that is known to be a document. Returns false at a limit. */
bool extract_vectors(struct extraction *extraction, struct source *source,
                     const struct schema *schema, struct slice key);

/* Returns the text by which SORTBY orders the open source, or false if the field has no value. */
bool extract_sort_text(struct extraction *extraction, struct source *source,
                       const struct schema_field *field, struct slice *ret_text);
void extraction_done(struct extraction *extraction);

static inline bool field_sorts_in_lowercase(const struct schema_field *field)
{
    return (field->flags & (FIELD_SORTABLE | FIELD_UNF | FIELD_CASESENSITIVE)) == FIELD_SORTABLE;
}

#endif
