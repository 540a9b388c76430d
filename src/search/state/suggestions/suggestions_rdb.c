/*
 * A suggestion dictionary in the RDB format, and in KV.LOAD. The module's fields are:
 *
 *     dictionary    number of suggestions │ suggestions, in any order
 *     suggestion    text │ score, a double │ payload, from version 1 │ unused number, from version
 * 2
 *
 * Both strings end with an extra NUL. An element of KV.LOAD has three strings:
 *
 *     text │ score f32 │ payload
 */
#include "base/double_bits.h"
#include "base/pause.h"
#include "search/state/suggestions/suggestions_kind.h"
#include "types/dump/dump.h"
#include "types/rdb/write.h"

enum { PLACE_TEXT, PLACE_SCORE, PLACE_PAYLOAD, PLACES };

/* ---- writing the RDB format ---- */

static void put_string(struct buf *out, struct slice string)
{
    rdb_put_length(out, RDB_MODULE_STRING);
    rdb_put_length(out, string.size + 1);
    buf_append_slice(out, string);
    buf_put_u8(out, 0);
}

void suggestions_dump(const struct item *item, uint64_t time_ms, uint8_t, struct buf *out)
{
    const struct collection dictionary = collection_of_item(item, time_ms);
    struct elements_place place;
    rdb_put_length(out, RDB_MODULE_UNSIGNED);
    rdb_put_length(out, collection_length(&dictionary));
    elements_seek(&dictionary.elements, 0, &place);
    for (struct element element; elements_next(&dictionary.elements, &place, &element);) {
        const struct suggestion suggestion = suggestion_decode(&element);
        pause_point(DUMP_ELEMENT_WORK + suggestion.payload.size / PAUSE_COPIED_BYTES);
        put_string(out, suggestion.text);
        rdb_put_length(out, RDB_MODULE_DOUBLE);
        buf_put_u64(out, double_to_bits((double)suggestion.score));
        put_string(out, suggestion.payload);
    }
}

/* ---- reading the RDB format ---- */

static void require(struct rdb_input *input, bool is_valid)
{
    if (!is_valid) {
        rdb_fail(input, "a suggestion dictionary is damaged");
    }
}

static uint64_t read_unsigned(struct rdb_input *input)
{
    require(input, rdb_read_length(input) == RDB_MODULE_UNSIGNED);
    return rdb_read_length(input);
}

/* A string that was skipped for its size is empty, and the caller reports the key. */
static struct slice read_string(struct rdb_input *input, struct buf *room)
{
    require(input, rdb_read_length(input) == RDB_MODULE_STRING);
    const struct slice string = rdb_read_string(input, room);
    require(input, string.size > 0 || input->skipped > 0);
    return slice_of(string.data, string.size - (string.size > 0));
}

bool suggestions_read_module(struct rdb_input *input, unsigned version, struct rdb_sink *sink)
{
    if (version > SUGGESTIONS_RDB_COUNTS) {
        rdb_cure(input, "use a newer kvapp, or delete that key on the source server");
        rdb_fail(input, "a suggestion dictionary has the unknown encoding %u", version);
        return false;
    }
    struct buf text = {0};
    struct buf payload = {0};
    bool continues = true;
    for (uint64_t left = read_unsigned(input); left > 0 && continues; left--) {
        uint8_t score[SUGGESTION_SCORE_SIZE];
        struct slice strings[PLACES] = {[PLACE_SCORE] = slice_of(score, sizeof score)};
        strings[PLACE_TEXT] = read_string(input, &text);
        require(input, suggestions_load_is_valid(PLACE_TEXT, strings[PLACE_TEXT]));
        require(input, rdb_read_length(input) == RDB_MODULE_DOUBLE);
        suggestion_put_score(score, suggestion_score(double_from_bits(rdb_read_u64(input))));
        if (version >= SUGGESTIONS_RDB_PAYLOADS) {
            strings[PLACE_PAYLOAD] = read_string(input, &payload);
        }
        if (version >= SUGGESTIONS_RDB_COUNTS) {
            (void)read_unsigned(input);
        }
        continues = !input->has_error && sink->take(sink, strings, PLACES);
    }
    buf_done(&text);
    buf_done(&payload);
    return continues && !input->has_error;
}

/* ---- KV.LOAD ---- */

bool suggestions_load_is_valid(size_t place, struct slice string)
{
    return place == PLACE_TEXT ? string.size > 0 && suggestion_text_fits(string)
                               : place == PLACE_PAYLOAD || suggestion_score_is_valid(string);
}

void suggestions_load_one(struct store *store, struct collection *dictionary,
                          struct reader *strings)
{
    struct suggestion suggestion = {.text = reader_sized(strings)};
    suggestion.score = suggestion_get_score(reader_sized(strings).data);
    suggestion.payload = reader_sized(strings);
    uint64_t reads = 0;
    suggestions_put(dictionary, &suggestion, &reads);
    note_suggestion_work(store, reads, slice_of(NULL, 0));
}
