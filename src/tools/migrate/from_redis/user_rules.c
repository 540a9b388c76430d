/* Finds out which of a source's ACL rules the cluster accepts. It changes no user. */
#include "tools/migrate/from_redis/user_records.h"

#include "store/users/user.h"

/* ACL SETUSER has no dry run. But it is atomic, and its error quotes the first invalid rule. */
#define INVALID_RULE "kvapp-migrate-dry-run"

/* Sets the error, which is empty if the rules are valid. */
static bool try_rules(struct target *target, const char *name, struct slice rules,
                      struct slice *ret_error)
{
    struct acl_request request;
    struct buf tried = {0};
    struct response reply = {0};
    buf_print(&tried, "%.*s%s" INVALID_RULE, SHOWN(rules), rules.size > 0 ? " " : "");
    acl_request_init(&request, name, buf_slice(&tried));
    const bool is_sent = target_call(target, request.words, &reply);
    acl_request_done(&request);
    buf_done(&tried);
    const bool are_valid = text_contains(reply.text, slice_of_string("'" INVALID_RULE "'"));
    *ret_error = are_valid ? slice_of(NULL, 0) : reply.text;
    return is_sent;
}

static void keep(struct buf *kept, struct slice word)
{
    const bool is_first = kept->size == 0 || slice_is_word(buf_slice(kept), "(");
    buf_print(kept, "%s%.*s", is_first ? "" : " ", SHOWN(word));
}

static bool adapt_word(struct target *target, const char *name, struct slice word,
                       struct buf *selector, struct adapted_rules *adapted)
{
    struct slice error = {0};
    if (!try_rules(target, name, word, &error)) {
        return false;
    }
    if (text_contains(error, slice_of_string(access_error_text(ACCESS_UNKNOWN_COMMAND)))) {
        buf_print(word.data[0] == '-' && selector == NULL ? &adapted->denials : &adapted->dropped,
                  " %.*s", SHOWN(word));
    } else if (error.size > 0) {
        buf_print(&adapted->refusals, "; %.*s", SHOWN(error));
    } else {
        keep(selector != NULL ? selector : &adapted->kept, word);
    }
    return true;
}

static bool adapt_rule(struct target *target, const char *name, struct slice rule,
                       struct adapted_rules *adapted)
{
    if (rule.size < 2 || rule.data[0] != '(') {
        return rule.size == 0 || adapt_word(target, name, rule, NULL, adapted);
    }
    struct buf selector = {0};
    bool is_sent = true;
    buf_put_u8(&selector, '(');
    for (struct slice words = slice_of(rule.data + 1, rule.size - 2); is_sent && words.size > 0;) {
        const struct slice word = text_split(&words, ' ');
        is_sent = word.size == 0 || adapt_word(target, name, word, &selector, adapted);
    }
    buf_put_u8(&selector, ')');
    keep(&adapted->kept, buf_slice(&selector));
    buf_done(&selector);
    return is_sent;
}

bool user_rules_adapt(struct target *target, const char *name, struct slice rules,
                      struct adapted_rules *adapted)
{
    struct slice error = {0};
    if (strlen(name) > USER_NAME_SIZE_MAX) {
        buf_print(&adapted->refusals, "; its name has more than %d bytes", USER_NAME_SIZE_MAX);
        return true;
    }
    bool is_sent = try_rules(target, name, rules, &error);
    if (!text_contains(error, slice_of_string("modifier '"))) {
        buf_append_slice(&adapted->kept, rules);
        buf_print(&adapted->refusals, "%s%.*s", error.size > 0 ? "; " : "", SHOWN(error));
        return is_sent;
    }
    while (is_sent && rules.size > 0) {
        is_sent = adapt_rule(target, name, acl_next_rule(&rules), adapted);
    }
    return is_sent;
}

void adapted_rules_done(struct adapted_rules *adapted)
{
    buf_done(&adapted->kept);
    buf_done(&adapted->denials);
    buf_done(&adapted->dropped);
    buf_done(&adapted->refusals);
}
