/*
 * Normalizes option values, so that these forms are accepted:
 *
 *     INFO, Yes             choices and booleans, case-insensitive
 *     <no-break space>1G    spaces that were copied from a web page
 *     ~/kv, $HOME/kv        which a shell replaces only at the beginning of a word
 *
 * Earlier versions used such a value literally as a path. If a file or directory with that name
 * exists, it holds data, so it remains in use.
 */
#include "config/lookalike.h"
#include "config/options_internal.h"

#include "base/memory.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- texts ---- */

static struct option_text *text_new(struct slice text)
{
    struct option_text *made = memory_new(1, sizeof *made + text.size + 1);
    if (text.size > 0) {
        memcpy(made->text, text.data, text.size);
    }
    return made;
}

void option_texts_warn(struct option_texts *texts, const char *format, ...)
{
    struct buf sentence = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprint(&sentence, format, arguments);
    va_end(arguments);
    struct option_text **end = &texts->warnings;
    while (*end != NULL) {
        end = &(*end)->next;
    }
    *end = text_new(buf_slice(&sentence));
    buf_done(&sentence);
}

struct slice option_texts_keep(struct option_texts *texts, struct slice text)
{
    struct option_text *kept = text_new(text);
    kept->next = texts->kept;
    texts->kept = kept;
    return slice_of(kept->text, text.size);
}

void option_texts_done(struct option_texts *texts)
{
    struct option_text *lists[] = {texts->kept, texts->warnings};
    for (size_t i = 0; i < 2; i++) {
        for (struct option_text *text = lists[i]; text != NULL;) {
            struct option_text *next = text->next;
            free(text);
            text = next;
        }
    }
    *texts = (struct option_texts){0};
}

/* ---- paths ---- */

bool option_path_exists(const char *path)
{
    struct stat about;
    return lstat(path, &about) == 0;
}

/* Returns the home directory of the user with this name, or of this process, or NULL. */
static const char *home_of(const char *name)
{
    const char *home = name[0] == '\0' ? getenv("HOME") : NULL;
    if (home != NULL && home[0] != '\0') {
        return home;
    }
    const struct passwd *user = name[0] == '\0' ? getpwuid(geteuid()) : getpwnam(name);
    return user == NULL ? NULL : user->pw_dir;
}

char *option_path(const char *path)
{
    static const char *const variables[] = {"$HOME", "${HOME}"};
    const size_t size = strcspn(path, "/");
    char *first = memory_new(1, size + 1);
    memcpy(first, path, size);
    const char *home = first[0] == '~' ? home_of(first + 1) : NULL;
    for (size_t i = 0; i < 2; i++) {
        home = strcmp(first, variables[i]) == 0 ? home_of("") : home;
    }
    free(first);
    if (home == NULL) {
        return memory_copy_string(path);
    }
    struct buf whole = {0};
    buf_print(&whole, "%s%s", home, path + size);
    buf_put_u8(&whole, 0);
    return (char *)whole.data;
}

/* Removes lookalikes from both ends. Ordinary blanks there were in quotes, so they belong to the
 * path. */
static struct slice trim_path(struct slice text)
{
    struct lookalike first = {0};
    struct lookalike last = {0};
    for (size_t at = 0; at < text.size;) {
        const size_t size = lookalike_next(slice_of(text.data + at, text.size - at), &last);
        first = at == 0 ? last : first;
        at += size;
    }
    return lookalike_is_blank(&first) || lookalike_is_blank(&last) ? lookalike_trim(text) : text;
}

static struct slice read_path(const char *name, struct slice text, struct option_texts *texts)
{
    const char *literal = (const char *)text.data;
    if (option_path_exists(literal)) {
        if (literal[0] == '~' || literal[0] == '$' || trim_path(text).size != text.size) {
            option_texts_warn(
                texts, "%s: a file or directory named \"%s\" exists, so the path is used literally",
                name, literal);
        }
        return text;
    }
    struct slice clean = trim_path(text);
    if (clean.size != text.size) {
        clean = option_texts_keep(texts, clean);
    }
    char *path = option_path((const char *)clean.data);
    if (strcmp(path, (const char *)clean.data) != 0) {
        clean = option_texts_keep(texts, slice_of_string(path));
    }
    free(path);
    return clean;
}

/* ---- the rest ---- */

/* Returns the text as the rest of the program expects it. */
static struct slice simplify(const struct option *option, struct slice text,
                             struct option_texts *texts)
{
    struct buf plain = {0};
    lookalike_simplify(lookalike_trim(text), &plain);
    for (size_t i = 0; i < plain.size; i++) {
        const uint8_t byte = plain.data[i];
        if ((option->type == OPTION_ENUM || option->type == OPTION_FLAG) && byte >= 'A' &&
            byte <= 'Z') {
            plain.data[i] = (uint8_t)(byte - 'A' + 'a');
        }
    }
    if (!slice_equal(buf_slice(&plain), text)) {
        text = option_texts_keep(texts, buf_slice(&plain));
    }
    buf_done(&plain);
    return text;
}

int option_read(const struct option *option, const char *name, struct slice text,
                struct option_texts *texts, struct option_value *ret_value, char *error,
                size_t error_size)
{
    struct slice value = text;
    const bool is_secret = secret_is_in(text); /* Warnings would quote it. */
    if (option->type == OPTION_PATH && text.size > 0 && !is_secret) {
        value = read_path(name, text, texts);
    } else if (option->type != OPTION_PATH && option->type != OPTION_TEXT && !is_secret) {
        value = simplify(option, text, texts);
    }
    uint64_t number = 0;
    int err = option_check(option, name, value, &number, error, error_size);
    if (err == 0) {
        ret_value->text = value;
        ret_value->number = number;
        return 0;
    }
    char clause[LOOKALIKE_SENTENCE_SIZE];
    const size_t used = strlen(error);
    if (lookalike_explain(text, clause)) {
        (void)snprintf(error + used, error_size - used, "; %s", clause);
    }
    return err;
}
