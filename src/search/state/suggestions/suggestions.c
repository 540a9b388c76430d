#include "search/state/suggestions/suggestions.h"

#include "search/state/suggestions/summaries.h"

#include <math.h>

bool suggestion_text_fits(struct slice text)
{
    return text.size <= SUGGESTION_SIZE_MAX && case_fold_length(text) <= SUGGESTION_LENGTH_MAX;
}

float suggestion_score(double score)
{
    const float rounded = (float)score;
    return isnan(rounded) || rounded == 0 ? 0 : rounded;
}

bool suggestion_score_is_valid(struct slice bytes)
{
    if (bytes.size != SUGGESTION_SCORE_SIZE) {
        return false;
    }
    uint8_t canonical[SUGGESTION_SCORE_SIZE];
    suggestion_put_score(canonical, suggestion_score((double)suggestion_get_score(bytes.data)));
    return slice_equal(bytes, slice_of(canonical, sizeof canonical));
}

static struct slice key_of(struct slice text, uint8_t room[SUGGESTION_KEY_SIZE_MAX])
{
    const size_t size = case_fold_text(text, room);
    room[size] = 0;
    if (text.size > 0) {
        memcpy(room + size + 1, text.data, text.size);
    }
    return slice_of(room, size + 1 + text.size);
}

struct suggestion suggestion_decode(const struct element *element)
{
    const struct slice key = element->key;
    const struct slice value = element->value;
    const size_t skipped = strnlen((const char *)key.data, key.size) + 1;
    return (struct suggestion){
        .text = slice_of(key.data + skipped, key.size - skipped),
        .score = suggestion_get_score(value.data),
        .payload =
            slice_of(value.data + SUGGESTION_HEADER_SIZE, value.size - SUGGESTION_HEADER_SIZE),
    };
}

bool suggestions_get(const struct collection *dictionary, struct slice text,
                     struct suggestion *ret_suggestion)
{
    uint8_t room[SUGGESTION_KEY_SIZE_MAX];
    struct element element = {.key = key_of(text, room)};
    if (!elements_get(&dictionary->elements, element.key, &element.value)) {
        return false;
    }
    *ret_suggestion = suggestion_decode(&element);
    ret_suggestion->text = text;
    return true;
}

void suggestions_put(struct collection *dictionary, const struct suggestion *suggestion,
                     uint64_t *reads)
{
    uint8_t room[SUGGESTION_KEY_SIZE_MAX];
    const struct slice key = key_of(suggestion->text, room);
    struct buf value = {0};
    suggestion_put_score(buf_extend(&value, SUGGESTION_SCORE_SIZE), suggestion->score);
    buf_put_u8(&value, (uint8_t)case_fold_length(suggestion->text));
    buf_append_slice(&value, suggestion->payload);
    (void)elements_put(&dictionary->elements, key, buf_slice(&value));
    buf_done(&value);
    summaries_update(dictionary, key, true, reads);
}

void suggestions_remove(struct collection *dictionary, struct slice text, uint64_t *reads)
{
    uint8_t room[SUGGESTION_KEY_SIZE_MAX];
    const struct slice key = key_of(text, room);
    CHECK(elements_delete(&dictionary->elements, key));
    summaries_update(dictionary, key, false, reads);
}

bool suggestions_append(struct collection *dictionary, const struct element *element)
{
    const struct slice key = element->key;
    if (element->value.size < SUGGESTION_HEADER_SIZE || key.size == 0 ||
        memchr(key.data, 0, key.size - 1) == NULL) {
        return false;
    }
    uint8_t room[SUGGESTION_KEY_SIZE_MAX];
    const struct slice text = suggestion_decode(element).text;
    if (!suggestion_text_fits(text) || !slice_equal(key, key_of(text, room)) ||
        !suggestion_score_is_valid(slice_of(element->value.data, SUGGESTION_SCORE_SIZE)) ||
        element->value.data[SUGGESTION_SCORE_SIZE] != case_fold_length(text)) {
        return false;
    }
    uint64_t reads = 0;
    (void)elements_put(&dictionary->elements, key, element->value);
    summaries_update(dictionary, key, true, &reads);
    return true;
}
