/*
 * Reads any bytes as a path, which must have the same matches in a stored document with large
 * containers, in either layout, as in one packed value. If the bytes have two lines, the first is
 * also a regular expression for the second.
 */
#include "base/amounts.h"
#include "base/assert.h"
#include "base/memory.h"
#include "types/json/document_write.h"
#include "types/json/matcher.h"
#include "types/json/parser.h"
#include "types/json/printer.h"
#include "types/regex/regex.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { MATCHES_MAX = 100, SHOWN_SIZE = 100, WORK_MAX = 10 * 1000 * 1000 };

/* The long string makes all containers around it large. */
static void put_example(bool is_compact, struct buf *packed)
{
    struct buf text = {0};
    buf_print(&text, "{\"a\":[0,1.5,\"ab\",null,true,[1,2],{\"n\":3},7,8,9,10,11,{\"n\":-1,\"s\":"
                     "\"\\u00e9\\n\",\"a\":[[],{}],\"long\":\"");
    memset(buf_extend(&text, PACKED_CONTAINER_SIZE_MAX), 'x', PACKED_CONTAINER_SIZE_MAX);
    buf_print(&text, "\"}],\"o\":{\"n\":3,\"o\":{\"n\":3.0}},\"n\":18446744073709551615,"
                     "\"s\":\"^a\",\"\":false}");
    CHECK(parse_json(buf_slice(&text), &(struct parsing){.is_compact = is_compact}, packed));
    buf_done(&text);
}

struct matches {
    struct match_sink sink;
    struct matcher *matcher;
    size_t count;
    struct buf text; /* the depth and the beginning of each */
};

static bool on_match(struct match_sink *sink, const uint8_t *value)
{
    struct matches *matches = CONTAINER_OF(sink, struct matches, sink);
    struct document *document = &matches->matcher->document;
    const uint8_t *reached = matches->matcher->root;
    for (size_t i = 0; i < sink->depth; i++) {
        reached = container_child(document, reached, sink->positions[i]).value;
    }
    CHECK(reached == value);
    const size_t end = matches->text.size + SHOWN_SIZE;
    buf_print(&matches->text, " %zu ", sink->depth);
    (void)print_json(document, value, SHOWN_SIZE, &matches->text);
    matches->text.size = least(matches->text.size, end);
    return ++matches->count < MATCHES_MAX;
}

/* Returns false at a limit. */
static bool find_matches(struct matcher *matcher, const uint8_t *root, struct buf *ret_text)
{
    uint64_t positions[PACKED_DEPTH_MAX];
    struct matches matches = {.sink = {.on_match = on_match, .positions = positions},
                              .matcher = matcher};
    matcher->root = root;
    matcher->store->work.shared = WORK_MAX;
    const bool is_complete = matcher_run(matcher, &matches.sink);
    CHECK(matches.count <= 1 || !matcher->path.is_single);
    *ret_text = matches.text;
    return is_complete;
}

static void check_matches(struct matcher *matcher, bool is_compact)
{
    struct buf packed = {0};
    struct buf expected = {0};
    struct buf found = {0};
    struct document *document = &matcher->document;
    put_example(is_compact, &packed);
    document->is_compact = is_compact;
    document->collection = collection_new(TYPE_JSON);
    document_replace(document, packed.data);
    if (find_matches(matcher, packed.data, &expected) &&
        find_matches(matcher, document_root(document), &found)) {
        CHECK(slice_equal(buf_slice(&found), buf_slice(&expected)));
    }
    elements_release(document->collection.elements.root);
    buf_done(&found);
    buf_done(&expected);
    buf_done(&packed);
}

/* A match leaves no state behind. */
static void check_regex(struct slice pattern, enum regex_dialect dialect, struct slice text)
{
    struct regex *regex = regex_new(pattern, dialect, &(uint64_t){0});
    if (regex != NULL) {
        const bool is_match = regex_matches(regex, text);
        (void)regex_matches(regex, pattern);
        CHECK(regex_matches(regex, text) == is_match);
    }
    regex_free(regex);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reply reply = {0};
    struct matcher matcher = {.store = memory_new(1, sizeof *matcher.store), .reply = &reply};
    if (path_parse(&matcher.path, slice_of(data, size)) &&
        path_check_patterns(&matcher.path, REGEX_UNICODE, &(uint64_t){0})) {
        check_matches(&matcher, false);
        check_matches(&matcher, true);
    } else {
        CHECK(matcher.path.error != NULL && matcher.path.error_at <= size);
    }
    path_done(&matcher.path);
    free(matcher.store);
    const uint8_t *newline = size > 0 ? memchr(data, '\n', size) : NULL;
    if (newline != NULL) {
        const size_t first = (size_t)(newline - data);
        const struct slice text = slice_of(newline + 1, size - first - 1);
        check_regex(slice_of(data, first), REGEX_UNICODE, text);
        check_regex(slice_of(data, first), REGEX_OLD_DIALECT, text);
    }
    return 0;
}
