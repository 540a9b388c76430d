/* Converts between the one FT._SYNREPLACE that a list has for an index, and the forms of Redis. */
#include "tools/indexes/index_commands.h"

#include "search/state/definitions/synonyms.h"
#include "search/state/words.h"

void index_list_add_synonyms(struct buf *list, struct slice index, struct slice pairs)
{
    /* Equal synonyms get equal words. Those that exceed a limit stay as they are, and are reported
     * later. */
    struct buf stored = {0};
    struct buf sorted = {0};
    if (synonym_list_from_pairs(reader_of(pairs), &stored, &(struct search_error){0})) {
        synonym_list_put_pairs(buf_slice(&stored), &sorted);
        pairs = buf_slice(&sorted);
    }
    index_list_add(list, "FT._SYNREPLACE", index, pairs);
    buf_done(&stored);
    buf_done(&sorted);
}

void index_list_add_dump(struct buf *list, struct slice index, struct response dump)
{
    struct buf pairs = {0};
    while (dump.type == '*' && dump.text.size > 0) {
        const struct slice term = response_next(&dump).text;
        for (struct response groups = response_next(&dump);
             groups.type == '*' && groups.text.size > 0;) {
            buf_put_sized(&pairs, response_next(&groups).text);
            buf_put_sized(&pairs, term);
        }
    }
    if (pairs.size > 0) {
        index_list_add_synonyms(list, index, buf_slice(&pairs));
    }
    buf_done(&pairs);
}

/* Takes the first request if it is an FT.SYNUPDATE of the index, and appends its pairs. */
static bool take_update(struct response *requests, struct slice index, struct buf *pairs)
{
    struct response rest = *requests;
    struct response request = response_next(&rest);
    if (request.type != '*' || !slice_is_word(response_next(&request).text, "ft.synupdate") ||
        !slice_equal(response_next(&request).text, index)) {
        return false;
    }
    const struct slice group = response_next(&request).text;
    for (bool is_first = true; request.text.size > 0; is_first = false) {
        const struct slice term = response_next(&request).text;
        if (!is_first || !slice_is_word(term, "skipinitialscan")) {
            buf_put_sized(pairs, group);
            buf_put_sized(pairs, term);
        }
    }
    *requests = rest;
    return true;
}

void index_list_add_requests(struct buf *list, struct response requests)
{
    struct buf pairs = {0};
    while (requests.text.size > 0) {
        struct response rest = requests;
        struct response first = response_next(&rest);
        (void)response_next(&first);
        const struct slice name = response_next(&first).text;
        buf_clear(&pairs);
        while (requests.text.size > 0 && take_update(&requests, name, &pairs)) {
        }
        if (pairs.size > 0) {
            index_list_add_synonyms(list, name, buf_slice(&pairs));
        } else {
            index_list_add_request(list, response_next(&requests));
        }
    }
    buf_done(&pairs);
}

void index_list_add_portable(struct buf *list, const struct index_command *command)
{
    struct buf stored = {0};
    if (!index_command_is_synonyms(command)) {
        buf_put_sized(list, command->words);
    } else if (synonym_list_from_pairs(command->arguments, &stored, &(struct search_error){0})) {
        synonym_list_put_commands(buf_slice(&stored), command->name, false, list);
    }
    buf_done(&stored);
}

/* Redis converts all letters to lower case, but kvapp only those of ASCII. */
static bool fold(struct reader pairs, struct buf *stored)
{
    struct buf folded = {0};
    struct buf term = {0};
    while (pairs.left > 0 && !pairs.failed) {
        buf_put_sized(&folded, reader_sized(&pairs));
        buf_clear(&term);
        words_lowercase(reader_sized(&pairs), &term);
        buf_put_sized(&folded, buf_slice(&term));
    }
    const bool is_valid =
        synonym_list_from_pairs(reader_of(buf_slice(&folded)), stored, &(struct search_error){0});
    buf_done(&folded);
    buf_done(&term);
    return is_valid;
}

bool index_synonyms_agree(const struct index_command *first, const struct index_command *second)
{
    struct buf a = {0};
    struct buf b = {0};
    const bool agree = fold(first->arguments, &a) && fold(second->arguments, &b) &&
                       slice_equal(buf_slice(&a), buf_slice(&b));
    buf_done(&a);
    buf_done(&b);
    return agree;
}
