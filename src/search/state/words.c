#include "search/state/words.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/hash_table.h"
#include "base/memory.h"
#include "base/pause.h"
#include "base/utf8.h"
#include "search/state/definitions/schema.h"

#include <libstemmer.h>
#include <stdlib.h>
#include <utf8proc.h>

/* The names are also those of Snowball's stemmers, except for the last one, which needs none. */
static const char *const languages[] = {
    "english",   "arabic",     "armenian", "basque",  "catalan",    "danish",
    "dutch",     "finnish",    "french",   "german",  "greek",      "hindi",
    "hungarian", "indonesian", "irish",    "italian", "lithuanian", "nepali",
    "norwegian", "portuguese", "romanian", "russian", "serbian",    "spanish",
    "swedish",   "tamil",      "turkish",  "yiddish", "chinese",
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
            const size_t size = byte < 0x80 ? 0 : utf8_next(slice_after(text, at), &character);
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

const char *words_version(void)
{
    return utf8proc_version();
}

/* ---- splitting ---- */

enum character_class {
    SEPARATOR,
    LETTER,
    MARK,      /* It continues a word, but does not begin one. */
    SYMBOL,    /* It is a word of its own. */
    IDEOGRAPH, /* or kana: these scripts have no spaces between words */
};

struct character {
    enum character_class class;
    size_t size;
};

static bool is_ideograph(uint32_t code)
{
    return (code >= 0x3005 && code <= 0x3007) || (code >= 0x3041 && code <= 0x30ff) ||
           (code >= 0x31f0 && code <= 0x31ff) || (code >= 0x3400 && code <= 0x9fff) ||
           (code >= 0xf900 && code <= 0xfaff) || (code >= 0xff66 && code <= 0xff9f) ||
           (code >= 0x20000 && code <= 0x3ffff);
}

static enum character_class class_of(uint32_t code)
{
    enum { ZERO_WIDTH_SPACE = 0x200b, BYTE_ORDER_MARK = 0xfeff };
    const utf8proc_category_t category = utf8proc_category((int32_t)code);
    if ((category >= UTF8PROC_CATEGORY_PD && category <= UTF8PROC_CATEGORY_PO) ||
        (category >= UTF8PROC_CATEGORY_ZS && category <= UTF8PROC_CATEGORY_CC) ||
        code == ZERO_WIDTH_SPACE || code == BYTE_ORDER_MARK) {
        return SEPARATOR;
    }
    if (category >= UTF8PROC_CATEGORY_SM && category <= UTF8PROC_CATEGORY_SO) {
        return SYMBOL;
    }
    if ((category >= UTF8PROC_CATEGORY_MN && category <= UTF8PROC_CATEGORY_ME) ||
        category == UTF8PROC_CATEGORY_CF) {
        return MARK;
    }
    return is_ideograph(code) ? IDEOGRAPH : LETTER;
}

/* The end of the text is a separator of size 0. Bytes that are not UTF-8 are letters. */
static struct character character_at(struct slice text, size_t at, bool ascii_separates)
{
    if (at == text.size) {
        return (struct character){SEPARATOR, 0};
    }
    if (text.data[at] < 0x80) {
        return (struct character){
            is_word_byte(text.data[at]) || !ascii_separates ? LETTER : SEPARATOR, 1};
    }
    uint32_t code = 0;
    const size_t size = utf8_next(slice_after(text, at), &code);
    return size == 0 ? (struct character){LETTER, 1} : (struct character){class_of(code), size};
}

/* In a term, ASCII characters have lost their escapes already. */
static bool is_escape(struct slice text, size_t at, bool ascii_separates)
{
    return at + 1 < text.size && text.data[at] == '\\' &&
           (ascii_separates || character_at(text, at + 1, false).class != LETTER);
}

/* Appends the letters and escaped characters from `at` on, and returns their end. */
static size_t take_letters(struct slice text, size_t at, bool ascii_separates, struct buf *word)
{
    for (size_t run = at;;) {
        const bool has_escape = is_escape(text, at, ascii_separates);
        const struct character next = character_at(text, at + has_escape, ascii_separates);
        if (has_escape || (next.class != LETTER && next.class != MARK)) {
            words_lowercase(slice_of(text.data + run, at - run), word);
            if (!has_escape) {
                return at;
            }
            run = ++at;
        }
        at += next.size;
        pause_point(4);
    }
}

static bool take_word(struct slice *rest, bool ascii_separates, struct buf *word,
                      struct slice *ret_original)
{
    const struct slice text = *rest;
    size_t begin = 0;
    struct character first = character_at(text, 0, ascii_separates);
    while (first.size > 0 && (first.class == SEPARATOR || first.class == MARK) &&
           !is_escape(text, begin, ascii_separates)) {
        begin += first.size;
        first = character_at(text, begin, ascii_separates);
        pause_point(4);
    }
    size_t end = begin + first.size;
    size_t next = end;
    buf_clear(word);
    if (first.class == IDEOGRAPH || first.class == SYMBOL) {
        const struct character second = character_at(text, end, ascii_separates);
        end += first.class == IDEOGRAPH && second.class == IDEOGRAPH ? second.size : 0;
        words_lowercase(slice_of(text.data + begin, end - begin), word);
    } else if (first.size > 0) {
        next = end = take_letters(text, begin, ascii_separates, word);
    }
    *rest = next == 0 ? text : slice_after(text, next);
    if (first.size > 0) {
        *ret_original = slice_of(text.data + begin, end - begin);
    }
    return first.size > 0;
}

static bool is_ascii_letter(uint8_t byte)
{
    return byte < 0x80 && is_word_byte(byte);
}

bool words_next(struct slice *text, struct buf *word, struct slice *ret_original)
{
    /* Most words are short, ASCII, and follow one space. */
    enum { SHORT_SIZE = 32 };
    const uint8_t *bytes = text->data;
    const size_t begin = text->size > 0 && bytes[0] == ' ';
    const size_t limit = least(text->size, word->capacity >= SHORT_SIZE ? SHORT_SIZE : 0);
    uint8_t *to = word->data;
    size_t end = begin;
    for (; end < limit && is_ascii_letter(bytes[end]); end++) {
        to[end - begin] = bytes[end] == '_' ? '_' : bytes[end] | 0x20;
    }
    if (end == begin || end == limit || bytes[end] == '\\' || bytes[end] >= 0x80) {
        return take_word(text, true, word, ret_original);
    }
    pause_point(SHORT_SIZE);
    word->size = end - begin;
    *ret_original = slice_of(bytes + begin, end - begin);
    *text = slice_of(bytes + end, text->size - end);
    return true;
}

bool words_next_of_term(struct slice *term, struct buf *word, struct slice *ret_original)
{
    return take_word(term, false, word, ret_original);
}

unsigned words_count_ideographs(struct slice word)
{
    const struct character first = character_at(word, 0, true);
    const struct character second = character_at(word, first.size, true);
    if (first.class != IDEOGRAPH || first.size + second.size < word.size) {
        return 0;
    }
    return second.size == 0 ? 1 : second.class == IDEOGRAPH ? 2 : 0;
}

bool tags_take(struct slice *text, uint8_t separator, struct slice *ret_tag)
{
    const uint8_t *end =
        separator == 0 || text->size == 0 ? NULL : memchr(text->data, separator, text->size);
    struct slice tag = end == NULL ? *text : slice_of(text->data, (size_t)(end - text->data));
    *text = end == NULL ? slice_of(NULL, 0) : slice_of(end + 1, text->size - tag.size - 1);
    while (separator != 0 && tag.size > 0 && ascii_is_space(tag.data[0])) {
        tag = slice_after(tag, 1);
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
    if (language == LANGUAGE_COUNT - 1 || word.size == 0 || word.size > STEMMED_SIZE_MAX ||
        !utf8_is_valid(word)) {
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
