#include "tools/migrate/from_redis/acl.h"

#include "base/memory.h"
#include "store/users/user.h"

#include <stdlib.h>

/* ---- tables ---- */

/* Returns the index of the first entry whose name is not below this one. */
static size_t find_index(const struct user_table *table, struct slice name, bool *ret_exists)
{
    size_t low = 0;
    for (size_t high = table->count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (slice_compare(slice_of_string(table->entries[middle].name), name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    *ret_exists =
        low < table->count && slice_equal(slice_of_string(table->entries[low].name), name);
    return low;
}

void user_table_add(struct user_table *table, struct slice name, struct slice text)
{
    bool exists = false;
    const size_t index = find_index(table, name, &exists);
    if (exists) {
        return;
    }
    struct buf both = {0};
    buf_append_slice(&both, name);
    buf_put_u8(&both, 0);
    buf_append_slice(&both, text);
    table->entries =
        memory_make_room(table->entries, table->count, &table->capacity, sizeof *table->entries);
    struct user_entry *entry = &table->entries[index];
    memmove(entry + 1, entry, (table->count++ - index) * sizeof *entry);
    *entry = (struct user_entry){(char *)both.data, slice_of(both.data + name.size + 1, text.size)};
}

void user_table_add_list(struct user_table *table, struct response list)
{
    while (list.type == '*' && list.text.size > 0) {
        struct slice line = response_next(&list).text; /* "user NAME RULES" */
        (void)text_split(&line, ' ');
        const struct slice name = text_split(&line, ' ');
        user_table_add(table, name, line);
    }
}

void user_table_add_map(struct user_table *table, struct response map, const char *prefix)
{
    const size_t skipped = strlen(prefix);
    while (map.type == '*' && map.text.size > 0) {
        const struct slice name = response_next(&map).text;
        const struct slice text = response_next(&map).text;
        if (name.size > skipped && slice_has_prefix(name, slice_of_string(prefix))) {
            user_table_add(table, slice_after(name, skipped), text);
        }
    }
}

void user_table_done(struct user_table *table)
{
    for (size_t i = 0; i < table->count; i++) {
        free(table->entries[i].name);
    }
    free(table->entries);
    *table = (struct user_table){0};
}

const struct slice *user_table_find(const struct user_table *table, const char *name)
{
    bool exists = false;
    const size_t index = find_index(table, slice_of_string(name), &exists);
    return exists ? &table->entries[index].text : NULL;
}

/* ---- rules ---- */

bool text_contains(struct slice text, struct slice part)
{
    return text.size > 0 && memmem(text.data, text.size, part.data, part.size) != NULL;
}

struct slice acl_next_rule(struct slice *rules)
{
    struct slice rule = text_split(rules, ' ');
    while (rule.size > 0 && rule.data[0] == '(' && rule.data[rule.size - 1] != ')' &&
           rules->size > 0) {
        rule.size = (size_t)(slice_end(text_split(rules, ' ')) - rule.data);
    }
    return rule;
}

/* Valkey lists `alldbs` for users and selectors, which is what all users of kvapp have. */
static void drop_alldbs(struct slice rules, struct buf *out)
{
    while (rules.size > 0) {
        const struct slice word = text_split(&rules, ' ');
        if (slice_is_word(word, "(alldbs")) {
            buf_put_u8(out, '(');
        } else if (!slice_is_word(word, "alldbs")) {
            buf_append_slice(out, word);
            buf_put_u8(out, ' ');
        }
    }
}

static bool has_rule(struct slice rules, struct slice wanted)
{
    while (rules.size > 0) {
        if (slice_equal(acl_next_rule(&rules), wanted)) {
            return true;
        }
    }
    return false;
}

bool acl_is_enabled(struct slice rules)
{
    return has_rule(rules, slice_of_string("on"));
}

bool acl_is_open(struct slice rules)
{
    return acl_is_enabled(rules) && has_rule(rules, slice_of_string("nopass"));
}

bool acl_accepts(struct slice rules, const char *password)
{
    struct user *user = user_from_text(rules);
    const bool accepts = user_accepts(user, slice_of_string(password));
    user_free(user);
    return accepts;
}

static bool has_passwords_of(struct slice rules, struct slice other)
{
    while (other.size > 0) {
        const struct slice rule = acl_next_rule(&other);
        if ((slice_has_prefix(rule, slice_of_string("#")) || slice_is_word(rule, "nopass")) &&
            !has_rule(rules, rule)) {
            return false;
        }
    }
    return true;
}

/* `nopass` does not cover a password, because AUTH with only a password fails in that case. */
bool acl_accepts_logins_of(struct slice rules, struct slice other)
{
    return !acl_is_enabled(other) || (acl_is_enabled(rules) && has_passwords_of(rules, other));
}

bool acl_same_login(struct slice one, struct slice other)
{
    return acl_is_enabled(one) == acl_is_enabled(other) && has_passwords_of(one, other) &&
           has_passwords_of(other, one);
}

/* The caller frees the text. */
static struct buf permissions_of(struct slice rules)
{
    struct buf text = {0};
    drop_alldbs(rules, &text);
    struct user *user = user_from_text(buf_slice(&text));
    user->flags = 0;
    buf_clear(&user->passwords);
    buf_clear(&text);
    user_put_rules(user, NULL, &text);
    user_free(user);
    return text;
}

bool acl_same_permissions(struct slice one, struct slice other)
{
    struct buf first = permissions_of(one);
    struct buf second = permissions_of(other);
    const bool is_same = slice_equal(buf_slice(&first), buf_slice(&second));
    buf_done(&first);
    buf_done(&second);
    return is_same;
}

/* ---- ACL SETUSER ---- */

void acl_request_init(struct acl_request *request, const char *name, struct slice rules)
{
    struct buf text = {0};
    drop_alldbs(rules, &text);
    const char **words = memory_new(text.size + 5, sizeof *words);
    size_t count = 0;
    words[count++] = "ACL";
    words[count++] = "SETUSER";
    words[count++] = name;
    words[count++] = "reset";
    (void)buf_reserve(&text, 1);
    for (rules = buf_slice(&text); rules.size > 0;) {
        const struct slice rule = acl_next_rule(&rules);
        text.data[slice_end(rule) - text.data] = '\0'; /* instead of the space */
        words[count++] = (const char *)rule.data;
    }
    *request = (struct acl_request){words, text};
}

void acl_request_done(struct acl_request *request)
{
    free(request->words);
    buf_done(&request->text);
}

struct slice acl_refused_rule(struct slice rules, struct slice error)
{
    struct buf quoted = {0};
    struct slice refused = {0};
    while (rules.size > 0 && refused.size == 0) {
        const struct slice rule = acl_next_rule(&rules);
        buf_clear(&quoted);
        buf_print(&quoted, "modifier '%.*s':", SHOWN(rule));
        refused = text_contains(error, buf_slice(&quoted)) ? rule : refused;
    }
    buf_done(&quoted);
    return refused;
}
