#include "search/state/suggestions/suggestions.h"

#include "search/state/suggestions/summaries.h"

#include <math.h>
#include <stdlib.h>

/* ---- case folding ---- */

enum { ESCAPED_BYTES = 0xdc00 }; /* the surrogate for the byte 0 */

/* Every `step`th character from `first` to `last` folds to itself plus `offset`. */
struct folding {
    uint32_t first;
    uint32_t last;
    uint32_t step;
    int32_t offset;
};

/* The characters beyond ASCII, in order. */
/* clang-format off */
static const struct folding foldings[] = {
    {0xb5, 0xb5, 1, 775}, {0xc0, 0xd6, 1, 32}, {0xd8, 0xde, 1, 32}, {0xdf, 0xdf, 1, -108},
    {0x100, 0x12e, 2, 1}, {0x130, 0x130, 1, -199}, {0x132, 0x136, 2, 1}, {0x139, 0x147, 2, 1},
    {0x149, 0x149, 1, 371}, {0x14a, 0x176, 2, 1}, {0x178, 0x178, 1, -121}, {0x179, 0x17d, 2, 1},
    {0x17f, 0x17f, 1, -268}, {0x181, 0x181, 1, 210}, {0x182, 0x184, 2, 1}, {0x186, 0x186, 1, 206},
    {0x187, 0x187, 1, 1}, {0x189, 0x18a, 1, 205}, {0x18b, 0x18b, 1, 1}, {0x18e, 0x18e, 1, 79},
    {0x18f, 0x18f, 1, 202}, {0x190, 0x190, 1, 203}, {0x191, 0x191, 1, 1}, {0x193, 0x193, 1, 205},
    {0x194, 0x194, 1, 207}, {0x196, 0x196, 1, 211}, {0x197, 0x197, 1, 209}, {0x198, 0x198, 1, 1},
    {0x19c, 0x19c, 1, 211}, {0x19d, 0x19d, 1, 213}, {0x19f, 0x19f, 1, 214}, {0x1a0, 0x1a4, 2, 1},
    {0x1a6, 0x1a6, 1, 218}, {0x1a7, 0x1a7, 1, 1}, {0x1a9, 0x1a9, 1, 218}, {0x1ac, 0x1ac, 1, 1},
    {0x1ae, 0x1ae, 1, 218}, {0x1af, 0x1af, 1, 1}, {0x1b1, 0x1b2, 1, 217}, {0x1b3, 0x1b5, 2, 1},
    {0x1b7, 0x1b7, 1, 219}, {0x1b8, 0x1b8, 1, 1}, {0x1bc, 0x1bc, 1, 1}, {0x1c4, 0x1c4, 1, 2},
    {0x1c5, 0x1c5, 1, 1}, {0x1c7, 0x1c7, 1, 2}, {0x1c8, 0x1c8, 1, 1}, {0x1ca, 0x1ca, 1, 2},
    {0x1cb, 0x1db, 2, 1}, {0x1de, 0x1ee, 2, 1}, {0x1f0, 0x1f0, 1, -390}, {0x1f1, 0x1f1, 1, 2},
    {0x1f2, 0x1f4, 2, 1}, {0x1f6, 0x1f6, 1, -97}, {0x1f7, 0x1f7, 1, -56}, {0x1f8, 0x21e, 2, 1},
    {0x220, 0x220, 1, -130}, {0x222, 0x232, 2, 1}, {0x23a, 0x23a, 1, 10795}, {0x23b, 0x23b, 1, 1},
    {0x23d, 0x23d, 1, -163}, {0x23e, 0x23e, 1, 10792}, {0x241, 0x241, 1, 1},
    {0x243, 0x243, 1, -195}, {0x244, 0x244, 1, 69}, {0x245, 0x245, 1, 71}, {0x246, 0x24e, 2, 1},
    {0x345, 0x345, 1, 116}, {0x370, 0x372, 2, 1}, {0x376, 0x376, 1, 1}, {0x37f, 0x37f, 1, 116},
    {0x386, 0x386, 1, 38}, {0x388, 0x38a, 1, 37}, {0x38c, 0x38c, 1, 64}, {0x38e, 0x38f, 1, 63},
    {0x390, 0x390, 1, 41}, {0x391, 0x3a1, 1, 32}, {0x3a3, 0x3ab, 1, 32}, {0x3b0, 0x3b0, 1, 21},
    {0x3c2, 0x3c2, 1, 1}, {0x3cf, 0x3cf, 1, 8}, {0x3d0, 0x3d0, 1, -30}, {0x3d1, 0x3d1, 1, -25},
    {0x3d5, 0x3d5, 1, -15}, {0x3d6, 0x3d6, 1, -22}, {0x3d8, 0x3ee, 2, 1}, {0x3f0, 0x3f0, 1, -54},
    {0x3f1, 0x3f1, 1, -48}, {0x3f4, 0x3f4, 1, -60}, {0x3f5, 0x3f5, 1, -64}, {0x3f7, 0x3f7, 1, 1},
    {0x3f9, 0x3f9, 1, -7}, {0x3fa, 0x3fa, 1, 1}, {0x3fd, 0x3ff, 1, -130}, {0x400, 0x40f, 1, 80},
    {0x410, 0x42f, 1, 32}, {0x460, 0x480, 2, 1}, {0x48a, 0x4be, 2, 1}, {0x4c0, 0x4c0, 1, 15},
    {0x4c1, 0x4cd, 2, 1}, {0x4d0, 0x52e, 2, 1}, {0x531, 0x556, 1, 48}, {0x587, 0x587, 1, -34},
    {0x10a0, 0x10c5, 1, 7264}, {0x10c7, 0x10c7, 1, 7264}, {0x10cd, 0x10cd, 1, 7264},
    {0x13f8, 0x13fd, 1, -8}, {0x1c80, 0x1c80, 1, -6222}, {0x1c81, 0x1c81, 1, -6221},
    {0x1c82, 0x1c82, 1, -6212}, {0x1c83, 0x1c84, 1, -6210}, {0x1c85, 0x1c85, 1, -6211},
    {0x1c86, 0x1c86, 1, -6204}, {0x1c87, 0x1c87, 1, -6180}, {0x1c88, 0x1c88, 1, 35267},
    {0x1c90, 0x1cba, 1, -3008}, {0x1cbd, 0x1cbf, 1, -3008}, {0x1e00, 0x1e94, 2, 1},
    {0x1e96, 0x1e96, 1, -7726}, {0x1e97, 0x1e97, 1, -7715}, {0x1e98, 0x1e98, 1, -7713},
    {0x1e99, 0x1e99, 1, -7712}, {0x1e9a, 0x1e9a, 1, -7737}, {0x1e9b, 0x1e9b, 1, -58},
    {0x1e9e, 0x1e9e, 1, -7723}, {0x1ea0, 0x1efe, 2, 1}, {0x1f08, 0x1f0f, 1, -8},
    {0x1f18, 0x1f1d, 1, -8}, {0x1f28, 0x1f2f, 1, -8}, {0x1f38, 0x1f3f, 1, -8},
    {0x1f48, 0x1f4d, 1, -8}, {0x1f50, 0x1f50, 1, -7051}, {0x1f52, 0x1f52, 1, -7053},
    {0x1f54, 0x1f54, 1, -7055}, {0x1f56, 0x1f56, 1, -7057}, {0x1f59, 0x1f5f, 2, -8},
    {0x1f68, 0x1f6f, 1, -8}, {0x1f80, 0x1f87, 1, -128}, {0x1f88, 0x1f8f, 1, -136},
    {0x1f90, 0x1f97, 1, -112}, {0x1f98, 0x1f9f, 1, -120}, {0x1fa0, 0x1fa7, 1, -64},
    {0x1fa8, 0x1faf, 1, -72}, {0x1fb2, 0x1fb2, 1, -66}, {0x1fb3, 0x1fb3, 1, -7170},
    {0x1fb4, 0x1fb4, 1, -7176}, {0x1fb6, 0x1fb6, 1, -7173}, {0x1fb7, 0x1fb7, 1, -7174},
    {0x1fb8, 0x1fb9, 1, -8}, {0x1fba, 0x1fbb, 1, -74}, {0x1fbc, 0x1fbc, 1, -7179},
    {0x1fbe, 0x1fbe, 1, -7173}, {0x1fc2, 0x1fc2, 1, -78}, {0x1fc3, 0x1fc3, 1, -7180},
    {0x1fc4, 0x1fc4, 1, -7190}, {0x1fc6, 0x1fc6, 1, -7183}, {0x1fc7, 0x1fc7, 1, -7184},
    {0x1fc8, 0x1fcb, 1, -86}, {0x1fcc, 0x1fcc, 1, -7189}, {0x1fd2, 0x1fd2, 1, -7193},
    {0x1fd3, 0x1fd3, 1, -7194}, {0x1fd6, 0x1fd6, 1, -7197}, {0x1fd7, 0x1fd7, 1, -7198},
    {0x1fd8, 0x1fd9, 1, -8}, {0x1fda, 0x1fdb, 1, -100}, {0x1fe2, 0x1fe2, 1, -7197},
    {0x1fe3, 0x1fe3, 1, -7198}, {0x1fe4, 0x1fe4, 1, -7203}, {0x1fe6, 0x1fe6, 1, -7201},
    {0x1fe7, 0x1fe7, 1, -7202}, {0x1fe8, 0x1fe9, 1, -8}, {0x1fea, 0x1feb, 1, -112},
    {0x1fec, 0x1fec, 1, -7}, {0x1ff2, 0x1ff2, 1, -118}, {0x1ff3, 0x1ff3, 1, -7210},
    {0x1ff4, 0x1ff4, 1, -7206}, {0x1ff6, 0x1ff6, 1, -7213}, {0x1ff7, 0x1ff7, 1, -7214},
    {0x1ff8, 0x1ff9, 1, -128}, {0x1ffa, 0x1ffb, 1, -126}, {0x1ffc, 0x1ffc, 1, -7219},
    {0x2126, 0x2126, 1, -7517}, {0x212a, 0x212a, 1, -8383}, {0x212b, 0x212b, 1, -8262},
    {0x2132, 0x2132, 1, 28}, {0x2160, 0x216f, 1, 16}, {0x2183, 0x2183, 1, 1},
    {0x24b6, 0x24cf, 1, 26}, {0x2c00, 0x2c2f, 1, 48}, {0x2c60, 0x2c60, 1, 1},
    {0x2c62, 0x2c62, 1, -10743}, {0x2c63, 0x2c63, 1, -3814}, {0x2c64, 0x2c64, 1, -10727},
    {0x2c67, 0x2c6b, 2, 1}, {0x2c6d, 0x2c6d, 1, -10780}, {0x2c6e, 0x2c6e, 1, -10749},
    {0x2c6f, 0x2c6f, 1, -10783}, {0x2c70, 0x2c70, 1, -10782}, {0x2c72, 0x2c72, 1, 1},
    {0x2c75, 0x2c75, 1, 1}, {0x2c7e, 0x2c7f, 1, -10815}, {0x2c80, 0x2ce2, 2, 1},
    {0x2ceb, 0x2ced, 2, 1}, {0x2cf2, 0x2cf2, 1, 1}, {0xa640, 0xa66c, 2, 1}, {0xa680, 0xa69a, 2, 1},
    {0xa722, 0xa72e, 2, 1}, {0xa732, 0xa76e, 2, 1}, {0xa779, 0xa77b, 2, 1},
    {0xa77d, 0xa77d, 1, -35332}, {0xa77e, 0xa786, 2, 1}, {0xa78b, 0xa78b, 1, 1},
    {0xa78d, 0xa78d, 1, -42280}, {0xa790, 0xa792, 2, 1}, {0xa796, 0xa7a8, 2, 1},
    {0xa7aa, 0xa7aa, 1, -42308}, {0xa7ab, 0xa7ab, 1, -42319}, {0xa7ac, 0xa7ac, 1, -42315},
    {0xa7ad, 0xa7ad, 1, -42305}, {0xa7ae, 0xa7ae, 1, -42308}, {0xa7b0, 0xa7b0, 1, -42258},
    {0xa7b1, 0xa7b1, 1, -42282}, {0xa7b2, 0xa7b2, 1, -42261}, {0xa7b3, 0xa7b3, 1, 928},
    {0xa7b4, 0xa7c2, 2, 1}, {0xa7c4, 0xa7c4, 1, -48}, {0xa7c5, 0xa7c5, 1, -42307},
    {0xa7c6, 0xa7c6, 1, -35384}, {0xa7c7, 0xa7c9, 2, 1}, {0xa7d0, 0xa7d0, 1, 1},
    {0xa7d6, 0xa7d8, 2, 1}, {0xa7f5, 0xa7f5, 1, 1}, {0xab70, 0xabbf, 1, -38864},
    {0xfb00, 0xfb00, 1, -64154}, {0xfb01, 0xfb01, 1, -64155}, {0xfb02, 0xfb02, 1, -64156},
    {0xfb03, 0xfb03, 1, -64157}, {0xfb04, 0xfb04, 1, -64158}, {0xfb05, 0xfb05, 1, -64146},
    {0xfb06, 0xfb06, 1, -64147}, {0xfb13, 0xfb13, 1, -62879}, {0xfb14, 0xfb14, 1, -62880},
    {0xfb15, 0xfb15, 1, -62881}, {0xfb16, 0xfb16, 1, -62872}, {0xfb17, 0xfb17, 1, -62883},
    {0xff21, 0xff3a, 1, 32}, {0x10400, 0x10427, 1, 40}, {0x104b0, 0x104d3, 1, 40},
    {0x10570, 0x1057a, 1, 39}, {0x1057c, 0x1058a, 1, 39}, {0x1058c, 0x10592, 1, 39},
    {0x10594, 0x10595, 1, 39}, {0x10c80, 0x10cb2, 1, 64}, {0x118a0, 0x118bf, 1, 32},
    {0x16e40, 0x16e5f, 1, 32}, {0x1e900, 0x1e921, 1, 34},
};
/* clang-format on */

static int compare_folding(const void *wanted, const void *entry)
{
    const uint32_t character = *(const uint32_t *)wanted;
    const struct folding *folding = entry;
    return (character > folding->last) - (character < folding->first);
}

/* Returns the first character of the full case folding in Unicode 14.0. Redis also drops the
 * others, so U+00DF (sharp s) becomes one "s". */
static uint32_t case_fold(uint32_t character)
{
    if (character < 0x80) {
        return character >= 'A' && character <= 'Z' ? character - 'A' + 'a' : character;
    }
    const struct folding *folding =
        bsearch(&character, foldings, sizeof foldings / sizeof foldings[0], sizeof *folding,
                compare_folding);
    return folding != NULL && (character - folding->first) % folding->step == 0
               ? (uint32_t)((int32_t)character + folding->offset)
               : character;
}

static uint32_t take_character(struct slice *text)
{
    uint32_t character = 0;
    size_t size = utf8_next(*text, &character);
    if (size == 0 || character == 0) {
        character = ESCAPED_BYTES + (uint32_t)text->data[0];
        size = 1;
    }
    *text = slice_after(*text, size);
    return character;
}

size_t case_fold_text(struct slice text, uint8_t *out)
{
    size_t size = 0;
    while (text.size > 0) {
        size += utf8_from_character(case_fold(take_character(&text)), out + size);
    }
    return size;
}

size_t case_fold_length(struct slice text)
{
    size_t length = 0;
    for (; text.size > 0; length++) {
        (void)take_character(&text);
    }
    return length;
}

/* ---- suggestions ---- */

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
    slice_copy(room + size + 1, text);
    return slice_of(room, size + 1 + text.size);
}

struct suggestion suggestion_decode(const struct element *element)
{
    const struct slice key = element->key;
    const struct slice value = element->value;
    const size_t skipped = strnlen((const char *)key.data, key.size) + 1;
    return (struct suggestion){
        .text = slice_after(key, skipped),
        .score = suggestion_get_score(value.data),
        .payload = slice_after(value, SUGGESTION_HEADER_SIZE),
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
