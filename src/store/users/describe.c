/*
 * Formats a user's rules. Command rules are written either as they were given or, for ACL LIST, as
 * redis-server derives them: start with all commands or none, repeatedly apply the category that
 * brings the set closest to the user's, and then correct individual commands. The categories
 * of modules come between these steps, so that the other categories are those that Redis chooses.
 */
#include "store/users/user.h"

#include "store/values/value_kind.h"

/* How well a category fits the commands that are left. */
struct fit {
    int category;
    size_t same;
    size_t different;
};

/* Returns how many commands of a category are in the set, or not, as `is_added` says. */
static struct fit measure(const struct access_commands *commands, const struct command_set *left,
                          int category, bool is_added)
{
    struct fit fit = {.category = category};
    for (size_t i = 0; i < commands->count; i++) {
        if ((commands->all[i].categories >> category & 1) != 0 && commands->all[i].is_in_redis) {
            const bool is_same = command_set_has(left, (int)i) == is_added;
            fit.same += is_same;
            fit.different += !is_same;
        }
    }
    return fit;
}

/* Returns the category that fits best; its category is ACCESS_NONE if none fits. */
static struct fit find_best(const struct access_commands *commands, const struct command_set *left,
                            uint32_t applied, bool is_added)
{
    struct fit best = {.category = ACCESS_NONE, .different = SIZE_MAX};
    for (int i = 0; access_category_name((size_t)i) != NULL; i++) {
        const struct fit fit = measure(commands, left, i, is_added);
        const bool is_better = fit.different < best.different ||
                               (fit.different == best.different && fit.same > best.same);
        if ((applied >> i & 1) == 0 && fit.same > fit.different && is_better) {
            best = fit;
        }
    }
    return best;
}

static void put_first_arguments(const struct selector *selector,
                                const struct access_commands *commands, int command,
                                struct buf *out)
{
    struct reader arguments = reader_of(buf_slice(&selector->first_arguments));
    while (arguments.left > 0) {
        const int number = reader_u16(&arguments);
        const struct slice argument = reader_sized(&arguments);
        if (number == command) {
            buf_print(out, " +%s|", commands->all[command].name);
            buf_append_slice(out, argument);
        }
    }
}

/* Appends the category of a module if that corrects more of its commands than it makes wrong. */
static void put_module_category(const struct selector *selector,
                                const struct access_commands *commands, int category,
                                struct command_set *reached, struct buf *out)
{
    size_t count = 0;
    size_t allowed = 0;
    size_t wrong = 0;
    for (size_t i = 0; i < commands->count; i++) {
        if ((commands->all[i].categories >> category & 1) != 0) {
            const bool is_allowed = command_set_has(&selector->allowed, (int)i);
            count++;
            allowed += is_allowed;
            wrong += is_allowed != command_set_has(reached, (int)i);
        }
    }
    const bool is_added = allowed > count - allowed;
    if ((is_added ? count - allowed : allowed) < wrong) {
        buf_print(out, " %c@%s", is_added ? '+' : '-', access_category_name((size_t)category));
        command_set_change_category(reached, commands, category, is_added);
    }
}

/* Appends the commands that are still different, after the rules so far have led to `reached`. */
static void put_single_commands(const struct selector *selector,
                                const struct access_commands *commands, struct command_set *reached,
                                struct buf *out)
{
    for (size_t i = 0; i < commands->count; i++) {
        const bool is_allowed = command_set_has(&selector->allowed, (int)i);
        if (command_set_has(reached, (int)i) != is_allowed) {
            buf_print(out, " %c%s", is_allowed ? '+' : '-', commands->all[i].name);
            command_set_change(reached, commands, (int)i, is_allowed);
        }
        if (!is_allowed) {
            put_first_arguments(selector, commands, (int)i, out);
        }
    }
}

/* The set of commands does not reflect such a rule, so the rules cannot be derived from it. */
static bool has_foreign_rule(const struct selector *selector)
{
    for (struct reader rules = reader_of(buf_slice(&selector->commands)); rules.left > 0;) {
        const struct slice rule = reader_sized(&rules);
        if (access_is_foreign(slice_after(rule, 1))) {
            return true;
        }
    }
    return false;
}

void selector_put_commands(const struct selector *selector, const struct access_commands *commands,
                           struct buf *out)
{
    const bool is_added = !selector->has_later_commands;
    buf_print(out, is_added ? "-@all" : "+@all");
    if (commands == NULL || has_foreign_rule(selector)) {
        struct reader rules = reader_of(buf_slice(&selector->commands));
        while (rules.left > 0) {
            buf_print(out, " ");
            buf_append_slice(out, reader_sized(&rules));
        }
        return;
    }
    struct command_set left = selector->allowed;
    struct command_set reached = {{0}};
    if (!is_added) {
        command_set_fill(&reached, commands);
    }
    uint32_t applied = 0;
    struct fit best;
    while ((best = find_best(commands, &left, applied, is_added)).category != ACCESS_NONE) {
        buf_print(out, " %c@%s", is_added ? '+' : '-', access_category_name((size_t)best.category));
        command_set_change_category(&reached, commands, best.category, is_added);
        command_set_change_category(&left, commands, best.category, !is_added);
        applied |= UINT32_C(1) << best.category;
    }
    for (int i = 0; access_category_name((size_t)i) != NULL; i++) {
        if (module_of_group(access_category_name((size_t)i)) != NULL) {
            put_module_category(selector, commands, i, &reached, out);
        }
    }
    put_single_commands(selector, commands, &reached, out);
}

static void put_selector(const struct selector *selector, const struct access_commands *commands,
                         struct buf *out)
{
    if (selector->has_all_keys) {
        buf_print(out, "~* ");
    } else if (selector->keys.size > 0) {
        selector_put_keys(selector, out);
        buf_print(out, " ");
    }
    buf_print(out, selector->has_all_channels ? "&* " : "resetchannels ");
    if (selector->channels.size > 0) {
        selector_put_channels(selector, out);
        buf_print(out, " ");
    }
    selector_put_commands(selector, commands, out);
}

const char *user_flag_name(const struct user *user, size_t place)
{
    static const struct {
        const char *name;
        unsigned flag;
        unsigned value;
    } names[USER_FLAG_NAMES] = {
        {"on", USER_ON, USER_ON},
        {"off", USER_ON, 0},
        {"nopass", USER_NO_PASSWORD, USER_NO_PASSWORD},
        {"skip-sanitize-payload", USER_SKIPS_SANITIZING, USER_SKIPS_SANITIZING},
        {"sanitize-payload", USER_SANITIZES, USER_SANITIZES},
    };
    return (user->flags & names[place].flag) == names[place].value ? names[place].name : NULL;
}

void user_put_rules(const struct user *user, const struct access_commands *commands,
                    struct buf *out)
{
    for (size_t i = 0; i < USER_FLAG_NAMES; i++) {
        const char *name = user_flag_name(user, i);
        if (name != NULL) {
            buf_print(out, "%s ", name);
        }
    }
    for (size_t at = 0; at < user->passwords.size; at += PASSWORD_HASH_SIZE) {
        buf_print(out, "#%.*s ", PASSWORD_HASH_SIZE, (const char *)user->passwords.data + at);
    }
    put_selector(&user->selectors[0], commands, out);
    for (size_t i = 1; i < user->selector_count; i++) {
        buf_print(out, " (");
        put_selector(&user->selectors[i], commands, out);
        buf_print(out, ")");
    }
}
