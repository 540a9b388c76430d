/* Prepares the rules of a request for the log: no password may reach it. */
#include "store/users/user.h"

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
    password_hash(slice_of(rule.data + 1, rule.size - 1), text + 1);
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
