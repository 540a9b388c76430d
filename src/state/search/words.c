/* Only ASCII characters separate words, so text is decoded only to change its case. */
#include "state/search/words.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/hash_table.h"
#include "base/list.h"
#include "base/memory.h"
#include "base/pause.h"
#include "base/utf8.h"
#include "state/search/definitions/schema.h"

#include <libstemmer.h>
#include <stdlib.h>
#include <utf8proc.h>

/* The names are also those of Snowball's stemmers. */
static const char *const languages[] = {
    "english", "arabic",  "armenian",   "basque",  "catalan",   "danish",     "dutch",
    "finnish", "french",  "german",     "greek",   "hindi",     "hungarian",  "indonesian",
    "irish",   "italian", "lithuanian", "nepali",  "norwegian", "portuguese", "romanian",
    "russian", "serbian", "spanish",    "swedish", "tamil",     "turkish",    "yiddish",
};

enum {
    LANGUAGE_COUNT = sizeof languages / sizeof languages[0],
    STEMMED_SIZE_MAX = 256, /* Stemmers do not pause. */
    STEM_WORK = 300,
    CHUNK_SIZE = 4096, /* bytes between pause points */
};

struct stop_word {
    struct hash_node node;
    struct slice text;
};

struct analyzer {
    struct arena arena;
    struct hash_table stop_words;
    size_t stop_word_size_max;
    struct sb_stemmer *stemmers[LANGUAGE_COUNT]; /* created on first use */
};

bool language_parse(struct slice name, unsigned *ret_language)
{
    for (unsigned i = 0; i < LANGUAGE_COUNT; i++) {
        if (slice_is_word(name, languages[i])) {
            *ret_language = i;
            return true;
        }
    }
    return false;
}

const char *language_name(unsigned language)
{
    CHECK(language < LANGUAGE_COUNT);
    return languages[language];
}

void words_lowercase(struct slice text, struct buf *out)
{
    for (size_t at = 0; at < text.size;) {
        const size_t end = least(text.size, at + CHUNK_SIZE);
        pause_point(2 * (end - at));
        /* A character of two or more bytes has at most four in lower case. */
        uint8_t *to = buf_reserve(out, 2 * (end - at) + UTF8_SIZE_MAX);
        while (at < end) {
            const uint8_t byte = text.data[at];
            uint32_t character = 0;
            const size_t size =
                byte < 0x80 ? 0 : utf8_next(slice_of(text.data + at, text.size - at), &character);
            if (size == 0) {
                *to++ = byte >= 'A' && byte <= 'Z' ? byte | 0x20 : byte;
                at++;
            } else {
                to += utf8_from_character((uint32_t)utf8proc_tolower((int32_t)character), to);
                at += size;
            }
        }
        out->size = (size_t)(to - out->data);
    }
}

bool words_next(struct slice *text, struct buf *word, struct slice *ret_original)
{
    const uint8_t *bytes = text->data;
    const size_t size = text->size;
    size_t begin = 0;
    size_t at = 0;
    buf_clear(word);
    while (at < size) {
        const bool is_escape = bytes[at] == '\\' && at + 1 < size;
        if (is_escape || is_word_byte(bytes[at])) {
            const size_t run = at + is_escape;
            for (at = run + 1; at < size && is_word_byte(bytes[at]); at++) {
                if (at % CHUNK_SIZE == 0) {
                    pause_point(CHUNK_SIZE);
                }
            }
            words_lowercase(slice_of(bytes + run, at - run), word);
        } else if (at > begin) {
            break;
        } else {
            pause_point(2);
            begin = ++at;
        }
    }
    if (at == begin) {
        *text = slice_of(slice_end(*text), 0);
        return false;
    }
    *text = slice_of(bytes + at, size - at);
    *ret_original = slice_of(bytes + begin, at - begin);
    return true;
}

bool tags_take(struct slice *text, uint8_t separator, struct slice *ret_tag)
{
    const uint8_t *end =
        separator == 0 || text->size == 0 ? NULL : memchr(text->data, separator, text->size);
    struct slice tag = end == NULL ? *text : slice_of(text->data, (size_t)(end - text->data));
    *text = end == NULL ? slice_of(NULL, 0) : slice_of(end + 1, text->size - tag.size - 1);
    while (separator != 0 && tag.size > 0 && ascii_is_space(tag.data[0])) {
        tag = slice_of(tag.data + 1, tag.size - 1);
    }
    while (separator != 0 && tag.size > 0 && ascii_is_space(tag.data[tag.size - 1])) {
        tag.size--;
    }
    *ret_tag = tag;
    return end != NULL;
}

static void add_stop_word(struct analyzer *analyzer, struct slice text)
{
    struct stop_word *word = arena_new(&analyzer->arena, 1, sizeof *word);
    word->text = arena_copy(&analyzer->arena, text);
    hash_table_insert(&analyzer->stop_words, &word->node, hash_bytes(text.data, text.size));
    analyzer->stop_word_size_max = larger(analyzer->stop_word_size_max, text.size);
}

struct analyzer *analyzer_new(const struct schema *schema)
{
    struct analyzer *analyzer = memory_new(1, sizeof *analyzer);
    const char *defaults = "a an and are as at be but by for if in into is it no not of on or such "
                           "that the their then there these they this to was will with";
    struct slice word;
    while ((schema->flags & SCHEMA_STOPWORDS) == 0 && slice_next_word(&defaults, &word)) {
        add_stop_word(analyzer, word);
    }
    struct buf lower = {0};
    for (size_t i = 0; i < schema->stop_word_count; i++) {
        buf_clear(&lower);
        words_lowercase(schema->stop_words[i], &lower);
        if (lower.size > 0 && !analyzer_is_stop_word(analyzer, buf_slice(&lower))) {
            add_stop_word(analyzer, buf_slice(&lower));
        }
    }
    buf_done(&lower);
    return analyzer;
}

void analyzer_free(struct analyzer *analyzer)
{
    if (analyzer == NULL) {
        return;
    }
    for (size_t i = 0; i < LANGUAGE_COUNT; i++) {
        sb_stemmer_delete(analyzer->stemmers[i]);
    }
    hash_table_done(&analyzer->stop_words);
    arena_done(&analyzer->arena);
    free(analyzer);
}

bool analyzer_is_stop_word(const struct analyzer *analyzer, struct slice word)
{
    if (word.size > analyzer->stop_word_size_max) {
        return false;
    }
    struct hash_node *node =
        hash_table_find(&analyzer->stop_words, hash_bytes(word.data, word.size));
    while (node != NULL && !slice_equal(CONTAINER_OF(node, struct stop_word, node)->text, word)) {
        node = hash_node_next(node);
    }
    return node != NULL;
}

struct slice analyzer_stem(struct analyzer *analyzer, unsigned language, struct slice word,
                           uint8_t room[STEM_SIZE_MAX])
{
    if (word.size == 0 || word.size > STEMMED_SIZE_MAX || !utf8_is_valid(word)) {
        return word;
    }
    pause_point(STEM_WORK);
    struct sb_stemmer **stemmer = &analyzer->stemmers[language];
    for (;;) {
        if (*stemmer == NULL) {
            *stemmer = sb_stemmer_new(language_name(language), "UTF_8");
        }
        const uint8_t *stem =
            *stemmer == NULL ? NULL : sb_stemmer_stem(*stemmer, word.data, (int)word.size);
        if (stem != NULL) {
            const size_t size = (size_t)sb_stemmer_length(*stemmer);
            return size == 0 || size > STEM_SIZE_MAX ? word
                                                     : slice_of(memcpy(room, stem, size), size);
        }
        memory_find(STEMMED_SIZE_MAX);
    }
}
