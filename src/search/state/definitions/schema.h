/* The parsed definition of an index. Parsing is deterministic, because FT.CREATE is logged. */
#ifndef SEARCH_STATE_DEFINITIONS_SCHEMA_H
#define SEARCH_STATE_DEFINITIONS_SCHEMA_H

#include "base/arena.h"
#include "search/state/error.h"
#include "search/state/vector/vector.h"
#include "store/values/value_types.h"
#include "types/json/path.h"

struct expression;

enum { SCHEMA_FIELDS_MAX = 1024 };

enum field_type { FIELD_TAG, FIELD_NUMERIC, FIELD_TEXT, FIELD_GEO, FIELD_VECTOR };

/* In the order of enum vector_type and enum vector_metric. */
#define VECTOR_TYPE_NAMES "FLOAT32 FLOAT64 FLOAT16 BFLOAT16 INT8 UINT8"
#define VECTOR_METRIC_NAMES "L2 IP COSINE"

/* FT.INFO lists these, and the flags of a schema, in the order of their bits. */
enum field_flag {
    FIELD_CASESENSITIVE = 1 << 0,
    FIELD_SORTABLE = 1 << 1,
    FIELD_UNF = 1 << 2, /* SORTBY does not ignore case. */
    FIELD_NOSTEM = 1 << 3,
    FIELD_NOINDEX = 1 << 4,
    FIELD_WITHSUFFIXTRIE = 1 << 5,
    FIELD_INDEXEMPTY = 1 << 6,
    FIELD_INDEXMISSING = 1 << 7,
};

/* Where a value is in a key: a hash field, or a JSON path. */
struct locator {
    struct slice identifier;
    struct path path; /* only in an index on JSON */
};

struct schema_field {
    struct locator locator;
    struct slice name; /* the alias, or else the identifier */
    uint32_t number;   /* its position in the schema */
    enum field_type type;
    unsigned flags;
    uint8_t separator;            /* of a TAG; 0: values are not split */
    double weight;                /* of a TEXT */
    struct vector_options vector; /* of a VECTOR */
};

enum schema_flag {
    SCHEMA_NOOFFSETS = 1 << 0,
    SCHEMA_NOHL = 1 << 1,
    SCHEMA_NOFIELDS = 1 << 2,
    SCHEMA_NOFREQS = 1 << 3,
    SCHEMA_MAXTEXTFIELDS = 1 << 4,
    SCHEMA_SKIPINITIALSCAN = 1 << 5,
    SCHEMA_STOPWORDS = 1 << 6, /* `stop_words` replaces the default list. */
};

struct schema {
    struct arena arena;
    struct slice definition;  /* a copy of what schema_new was given */
    enum value_type key_type; /* TYPE_HASH or TYPE_JSON */
    unsigned flags;
    uint64_t revision_min;  /* The index covers only keys that were last written at or after it. */
    struct slice *prefixes; /* at least one, which may be empty */
    size_t prefix_count;
    struct slice filter_text;
    struct expression *filter; /* or NULL */
    unsigned language;         /* words.h */
    bool has_patterns;         /* A path has a regular expression. */
    double score;
    /* Each of these three has an empty identifier if it is not set. */
    struct locator language_field;
    struct locator score_field;
    struct locator payload_field;
    struct slice *stop_words; /* as they were given */
    size_t stop_word_count;
    struct schema_field *fields;
    size_t field_count;
};

/* Parses a definition in the form in which the catalog stores it. Returns NULL with an error. */
struct schema *schema_new(struct slice definition, struct search_error *error);
void schema_free(struct schema *schema);

/* Looks a field up by its name. Returns NULL if there is none. */
const struct schema_field *schema_field_named(const struct schema *schema, struct slice name);

/* Whether the key has one of the prefixes. */
bool schema_has_prefix(const struct schema *schema, struct slice key);

/* ---- definitions ---- */

/*
 * A definition is the stored form of a schema:
 *
 *     revision_min u64 │ the arguments of FT.CREATE after the name, each with its size
 *
 * The arguments lack SKIPINITIALSCAN, and the revision is 0 without that option. So the same
 * command otherwise gives the same bytes in every log entry and fork.
 */

enum {
    DEFINITION_SIZE_MAX = LIMIT(128 * 1024, VALUE_SIZE_MAX),
    SCHEMA_PREFIXES_MAX = 1024,
    SCHEMA_STOP_WORDS_MAX = 1024,
};

/* Returns the schema that FT.CREATE defines at this revision, or NULL with an error. */
struct schema *schema_define(struct reader arguments, uint64_t revision,
                             struct search_error *error);

/* The same for log entries with FT.CREATE's first number, which rejects LANGUAGE chinese. */
struct schema *schema_define_older(struct reader arguments, uint64_t revision,
                                   struct search_error *error);

/* Returns a new schema with the further fields of FT.ALTER, or NULL with an error. As in Redis, it
 * covers all keys, even if the old one had SKIPINITIALSCAN. */
struct schema *schema_extend(const struct schema *schema, struct reader fields,
                             struct search_error *error);

#endif
