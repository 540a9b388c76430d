#include "store/users/user.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/secret.h"
#include "store/users/check.h"

#include <sha256.h>
#include <stdio.h>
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
    const struct slice hash = slice_after(rule, 1);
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
    while (error == ACCESS_OK && slice_take_word(&rules, &word)) {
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
            rules = slice_after(rules, end);
        } else if (rules.data[0] == ' ') {
            rules = slice_after(rules, 1);
        } else {
            struct slice word;
            (void)slice_take_word(&rules, &word);
            (void)user_apply(user, word, NULL);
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

/* ---- preparing rules ---- */

/* Prepares the rules of a request for the log: no password may reach it. */

/* Appends a rule with the hash in the place of a password. */
static void put_rule(struct slice rule, struct buf *out)
{
    const uint8_t kind = rule.size == 0 ? '\0' : rule.data[0];
    if (kind != '>' && kind != '<') {
        buf_put_sized(out, rule);
        return;
    }
    char text[PASSWORD_HASH_SIZE + 2];
    text[0] = kind == '>' ? '#' : '!';
    password_hash(slice_after(rule, 1), text + 1);
    buf_put_sized(out, slice_of(text, PASSWORD_HASH_SIZE + 1));
}

bool user_rule_has_password(struct slice rule)
{
    for (size_t i = 0; i < rule.size; i++) {
        const bool is_first = i == 0 || rule.data[i - 1] == ' ' || rule.data[i - 1] == '(';
        if (is_first && (rule.data[i] == '>' || rule.data[i] == '<')) {
            return true;
        }
    }
    return false;
}

/* Whether a selector begins with this rule, and ends with a later one. */
static bool is_open(struct slice rule)
{
    return rule.size > 0 && rule.data[0] == '(' && rule.data[rule.size - 1] != ')';
}

bool user_prepare_rules(const struct slice *rules, size_t count, struct buf *out, size_t *ret_open)
{
    struct buf selector = {0};
    size_t open = count;
    for (size_t i = 0; i < count; i++) {
        if (open == count && !is_open(rules[i])) {
            put_rule(rules[i], out);
            continue;
        }
        buf_print(&selector, open == count ? "" : " ");
        buf_append_slice(&selector, rules[i]);
        open = open == count ? i : open;
        if (rules[i].size > 0 && rules[i].data[rules[i].size - 1] == ')') {
            buf_put_sized(out, buf_slice(&selector));
            buf_clear(&selector);
            open = count;
        }
    }
    buf_done(&selector);
    *ret_open = open;
    return open == count;
}

/* ---- administrators ---- */

const char no_admin_sentence[] =
    "the cluster has no administrator: no user who can log in may run ACL SETUSER. To restore one, "
    "run `kvapp reset-admin` on one of the servers";

enum admin_kind administrator_kind(const struct user *user, const struct access_commands *commands)
{
    static const struct command_row setuser = {.name = "acl|setuser"};
    const struct slice word = slice_of_string(setuser.name);
    const struct access_request request = {.row = &setuser, .arguments = &word, .count = 1};
    size_t place;
    if ((user->flags & USER_ON) == 0 || user_check(user, commands, &request, &place) != USER_MAY) {
        return ADMIN_KIND_NONE;
    }
    return user_is_open(user) || user->passwords.size > 0 ? ADMIN_KIND_PASSWORD
                                                          : ADMIN_KIND_CERTIFICATE;
}

const char *administrator_of(struct slice name, struct slice hash,
                             struct administrator *ret_administrator)
{
    if (name.size == 0 || name.size > USER_NAME_SIZE_MAX || access_has_blanks(name)) {
        return "the user name must have 1 to 256 bytes and no spaces";
    }
    if (!is_hash(hash)) {
        return "HASH must be the SHA-256 of the password, as 64 lowercase hexadecimal digits";
    }
    (void)snprintf(ret_administrator->name, sizeof ret_administrator->name, "%.*s",
                   SLICE_ARGS(name));
    (void)snprintf(ret_administrator->password, sizeof ret_administrator->password, "#%.*s",
                   SLICE_ARGS(hash));
    return NULL;
}

const char *administrator_parse(struct slice text, struct administrator *ret_administrator)
{
    size_t hash_at = text.size;
    while (hash_at > 0 && text.data[hash_at - 1] != ':') {
        hash_at--;
    }
    if (hash_at == 0) {
        return "expected NAME:HASH, a user name and the SHA-256 of its password";
    }
    return administrator_of(slice_of(text.data, hash_at - 1), slice_after(text, hash_at),
                            ret_administrator);
}

void administrator_put_rules(const struct administrator *administrator, struct buf *out)
{
    const char *const rules[] = {"reset", "on", administrator->password, "~*", "&*", "+@all"};
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
        buf_put_sized(out, slice_of_string(rules[i]));
    }
}
