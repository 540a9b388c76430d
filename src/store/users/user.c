#include "store/users/user.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/secret.h"

#include <sha256.h>
#include <stdlib.h>

const char user_default_name[] = "default";
const char user_default_rules[] = "on nopass ~* &* +@all";

/* Adds an empty selector. */
static struct selector *new_selector(struct user *user)
{
    user->selectors =
        memory_grow(user->selectors, (user->selector_count + 1) * sizeof *user->selectors);
    struct selector *selector = &user->selectors[user->selector_count++];
    *selector = (struct selector){0};
    return selector;
}

struct user *user_new(void)
{
    struct user *user = memory_new(1, sizeof *user);
    (void)new_selector(user);
    return user;
}

struct user *user_copy(const struct user *user)
{
    struct user *copy = memory_new(1, sizeof *copy);
    copy->flags = user->flags;
    buf_append_slice(&copy->passwords, buf_slice(&user->passwords));
    for (size_t i = 0; i < user->selector_count; i++) {
        selector_copy(new_selector(copy), &user->selectors[i]);
    }
    return copy;
}

/* Removes all selectors from this one on. */
static void drop_selectors(struct user *user, size_t first)
{
    for (size_t i = first; i < user->selector_count; i++) {
        selector_done(&user->selectors[i]);
    }
    user->selector_count = first;
}

void user_free(struct user *user)
{
    if (user != NULL) {
        drop_selectors(user, 0);
        buf_done(&user->passwords);
        free(user->selectors);
        free(user);
    }
}

const char *access_error_text(enum access_error error)
{
    switch (error) {
    case ACCESS_UNKNOWN_COMMAND:
        return "Unknown command or category name in ACL";
    case ACCESS_BAD_HASH:
        return "The password hash must be exactly 64 characters and contain only lowercase "
               "hexadecimal characters";
    case ACCESS_HAS_SUBCOMMAND:
        return "Allowing first-arg of a subcommand is not supported";
    case ACCESS_HAS_ALL_KEYS:
        return "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does "
               "not have any effect. Try 'resetkeys' to start with an empty list of patterns";
    case ACCESS_HAS_ALL_CHANNELS:
        return "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and "
               "does not have any effect. Try 'resetchannels' to start with an empty list of "
               "channels";
    case ACCESS_NO_SUCH_PASSWORD:
        return "The password you are trying to remove from the user does not exist";
    case ACCESS_TOO_LARGE:
        return "The user has too many rules";
    default:
        return "Syntax error";
    }
}

/* ---- passwords ---- */

void password_hash(struct slice password, char ret_hash[PASSWORD_HASH_SIZE + 1])
{
    STATIC_CHECK((int)PASSWORD_HASH_SIZE + 1 == (int)SHA256_DIGEST_STRING_LENGTH,
                 "the size in libmd");
    CHECK(SHA256Data(password.data, password.size, ret_hash) != NULL);
}

static bool is_hash(struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t digit = text.data[i];
        if ((digit < '0' || digit > '9') && (digit < 'a' || digit > 'f')) {
            return false;
        }
    }
    return text.size == PASSWORD_HASH_SIZE;
}

/* Returns where the user has this hash, or the size of all. */
static size_t find_password(const struct user *user, struct slice hash)
{
    size_t at = 0;
    while (at < user->passwords.size &&
           memcmp(user->passwords.data + at, hash.data, PASSWORD_HASH_SIZE) != 0) {
        at += PASSWORD_HASH_SIZE;
    }
    return at;
}

static enum access_error change_password(struct user *user, struct slice rule)
{
    const struct slice hash = slice_of(rule.data + 1, rule.size - 1);
    if (!is_hash(hash)) {
        return ACCESS_BAD_HASH;
    }
    const size_t at = find_password(user, hash);
    const bool has = at < user->passwords.size;
    if (rule.data[0] == '#') {
        buf_append(&user->passwords, hash.data, has ? 0 : hash.size);
        user->flags &= ~(unsigned)USER_NO_PASSWORD;
        return ACCESS_OK;
    }
    if (!has) {
        return ACCESS_NO_SUCH_PASSWORD;
    }
    const size_t end = at + PASSWORD_HASH_SIZE;
    memmove(user->passwords.data + at, user->passwords.data + end, user->passwords.size - end);
    user->passwords.size -= PASSWORD_HASH_SIZE;
    return ACCESS_OK;
}

bool user_is_open(const struct user *user)
{
    const unsigned flags = USER_ON | USER_NO_PASSWORD;
    return (user->flags & flags) == flags;
}

bool user_accepts(const struct user *user, struct slice password)
{
    char hash[PASSWORD_HASH_SIZE + 1];
    password_hash(password, hash);
    return user_accepts_hash(user, hash);
}

bool user_accepts_hash(const struct user *user, const char *hash)
{
    if ((user->flags & USER_ON) == 0) {
        return false;
    }
    if ((user->flags & USER_NO_PASSWORD) != 0) {
        return true;
    }
    bool is_right = false;
    for (size_t at = 0; at < user->passwords.size; at += PASSWORD_HASH_SIZE) {
        is_right = secret_equal(slice_of(user->passwords.data + at, PASSWORD_HASH_SIZE),
                                slice_of(hash, PASSWORD_HASH_SIZE)) ||
                   is_right;
    }
    return is_right;
}

/* ---- rules ---- */

/* Returns the next word of a text, and removes it; nothing at the end. */
static struct slice next_word(struct slice *text)
{
    size_t begin = 0;
    while (begin < text->size && text->data[begin] == ' ') {
        begin++;
    }
    size_t end = begin;
    while (end < text->size && text->data[end] != ' ') {
        end++;
    }
    const struct slice word = slice_of(text->data + begin, end - begin);
    *text = slice_of(text->data + end, text->size - end);
    return word;
}

static enum access_error add_selector(struct user *user, struct slice rule,
                                      const struct access_commands *commands)
{
    if (user->selector_count == USER_SELECTORS_MAX) {
        return ACCESS_TOO_LARGE;
    }
    struct selector *selector = new_selector(user);
    struct slice rules = slice_of(rule.data + 1, rule.size - 2);
    enum access_error error = ACCESS_OK;
    struct slice word;
    while (error == ACCESS_OK && (word = next_word(&rules)).size > 0) {
        error = selector_apply(selector, word, commands);
    }
    if (error != ACCESS_OK) {
        drop_selectors(user, user->selector_count - 1);
    }
    return error;
}

static void reset(struct user *user)
{
    drop_selectors(user, 0);
    (void)new_selector(user);
    user->flags = USER_SANITIZES;
    buf_clear(&user->passwords);
}

/* Applies a rule that is one word. Returns false if it is no such rule. */
static bool apply_word(struct user *user, struct slice rule)
{
    static const struct {
        const char *word;
        unsigned added;
        unsigned removed;
    } words[] = {
        {"on", USER_ON, 0},
        {"off", 0, USER_ON},
        {"nopass", USER_NO_PASSWORD, 0},
        {"resetpass", 0, USER_NO_PASSWORD},
        {"sanitize-payload", USER_SANITIZES, USER_SKIPS_SANITIZING},
        {"skip-sanitize-payload", USER_SKIPS_SANITIZING, USER_SANITIZES},
    };
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        if (slice_is_word(rule, words[i].word)) {
            user->flags = (user->flags & ~words[i].removed) | words[i].added;
            if (((words[i].added | words[i].removed) & USER_NO_PASSWORD) != 0) {
                buf_clear(&user->passwords);
            }
            return true;
        }
    }
    if (slice_is_word(rule, "clearselectors")) {
        drop_selectors(user, 1);
        return true;
    }
    if (slice_is_word(rule, "reset")) {
        reset(user);
        return true;
    }
    return rule.size == 0; /* An empty rule changes nothing. */
}

enum access_error user_apply(struct user *user, struct slice rule,
                             const struct access_commands *commands)
{
    if (apply_word(user, rule)) {
        return ACCESS_OK;
    }
    if (rule.data[0] == '#' || rule.data[0] == '!') {
        return change_password(user, rule);
    }
    if (rule.data[0] == '(' && rule.data[rule.size - 1] == ')' && rule.size > 1) {
        return add_selector(user, rule, commands);
    }
    return selector_apply(&user->selectors[0], rule, commands);
}

/* Returns the end of the selector in parentheses at the beginning of the text. */
static size_t find_end(struct slice text)
{
    size_t end = 0;
    while (end < text.size &&
           (text.data[end] != ')' || (end + 1 < text.size && text.data[end + 1] != ' '))) {
        end++;
    }
    return end < text.size ? end + 1 : end;
}

struct user *user_from_text(struct slice rules)
{
    struct user *user = user_new();
    while (rules.size > 0) {
        if (rules.data[0] == '(') {
            const size_t end = find_end(rules);
            (void)user_apply(user, slice_of(rules.data, end), NULL);
            rules = slice_of(rules.data + end, rules.size - end);
        } else if (rules.data[0] == ' ') {
            rules = slice_of(rules.data + 1, rules.size - 1);
        } else {
            (void)user_apply(user, next_word(&rules), NULL);
        }
    }
    return user;
}

void user_compile(struct user *user, const struct access_commands *commands)
{
    for (size_t i = 0; i < user->selector_count; i++) {
        selector_compile(&user->selectors[i], commands);
    }
}
