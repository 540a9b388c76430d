#include "store/users/selector.h"

#include "base/assert.h"

void selector_done(struct selector *selector)
{
    buf_done(&selector->keys);
    buf_done(&selector->channels);
    buf_done(&selector->commands);
    buf_done(&selector->first_arguments);
}

void selector_copy(struct selector *selector, const struct selector *from)
{
    *selector = *from;
    selector->keys = selector->channels = (struct buf){0};
    selector->commands = selector->first_arguments = (struct buf){0};
    buf_append_slice(&selector->keys, buf_slice(&from->keys));
    buf_append_slice(&selector->channels, buf_slice(&from->channels));
    buf_append_slice(&selector->commands, buf_slice(&from->commands));
    buf_append_slice(&selector->first_arguments, buf_slice(&from->first_arguments));
}

bool access_has_blanks(struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t byte = text.data[i];
        if (byte == '\0' || byte == ' ' || (byte >= '\t' && byte <= '\r')) {
            return true;
        }
    }
    return false;
}

/* ---- keys ---- */

/* Reads "~", "%R~", "%W~" or "%RW~". Returns the bytes before the pattern, or 0. */
static size_t read_permissions(struct slice rule, unsigned *ret_permissions)
{
    unsigned permissions = 0;
    size_t at = 1;
    if (rule.data[0] == '~') {
        *ret_permissions = KEY_READ_WRITE;
        return at;
    }
    for (; at < rule.size && rule.data[at] != '~'; at++) {
        const unsigned letter = rule.data[at] | 0x20u;
        const unsigned permission = letter == 'r' ? KEY_READ : letter == 'w' ? KEY_WRITE : 0;
        if (permission == 0 || (permissions & permission) != 0) {
            return 0;
        }
        permissions |= permission;
    }
    *ret_permissions = permissions;
    return at < rule.size && permissions != 0 ? at + 1 : 0;
}

static enum access_error add_key(struct selector *selector, struct slice rule)
{
    unsigned permissions = 0;
    if (selector->has_all_keys) {
        return ACCESS_HAS_ALL_KEYS;
    }
    const size_t size = read_permissions(rule, &permissions);
    const struct slice pattern = slice_after(rule, size);
    if (size == 0 || access_has_blanks(pattern)) {
        return ACCESS_SYNTAX;
    }
    struct reader keys = reader_of(buf_slice(&selector->keys));
    while (keys.left > 0) {
        const size_t at = selector->keys.size - keys.left;
        const unsigned before = reader_u8(&keys);
        if (slice_equal(reader_sized(&keys), pattern)) {
            selector->keys.data[at] = (uint8_t)(before | permissions);
            return ACCESS_OK;
        }
    }
    buf_put_u8(&selector->keys, (uint8_t)permissions);
    buf_put_sized(&selector->keys, pattern);
    return ACCESS_OK;
}

static void put_blank(struct buf *out, size_t begin)
{
    if (out->size > begin) {
        buf_put_u8(out, ' ');
    }
}

void selector_put_keys(const struct selector *selector, struct buf *out)
{
    const size_t begin = out->size;
    struct reader keys = reader_of(buf_slice(&selector->keys));
    while (keys.left > 0) {
        const unsigned permissions = reader_u8(&keys);
        put_blank(out, begin);
        buf_print(out, permissions == KEY_READ ? "%%R~" : permissions == KEY_WRITE ? "%%W~" : "~");
        buf_append_slice(out, reader_sized(&keys));
    }
}

/* ---- channels ---- */

static enum access_error add_channel(struct selector *selector, struct slice rule)
{
    const struct slice pattern = slice_after(rule, 1);
    if (selector->has_all_channels) {
        return ACCESS_HAS_ALL_CHANNELS;
    }
    if (access_has_blanks(pattern)) {
        return ACCESS_SYNTAX;
    }
    struct reader channels = reader_of(buf_slice(&selector->channels));
    while (channels.left > 0) {
        if (slice_equal(reader_sized(&channels), pattern)) {
            return ACCESS_OK;
        }
    }
    buf_put_sized(&selector->channels, pattern);
    return ACCESS_OK;
}

void selector_put_channels(const struct selector *selector, struct buf *out)
{
    const size_t begin = out->size;
    struct reader channels = reader_of(buf_slice(&selector->channels));
    while (channels.left > 0) {
        put_blank(out, begin);
        buf_put_u8(out, '&');
        buf_append_slice(out, reader_sized(&channels));
    }
}

/* ---- commands ---- */

static uint8_t lower(uint8_t letter)
{
    return letter >= 'A' && letter <= 'Z' ? (uint8_t)(letter + 'a' - 'A') : letter;
}

bool access_is_same_word(struct slice one, struct slice other)
{
    bool is_same = one.size == other.size && one.data != NULL && other.data != NULL;
    for (size_t i = 0; is_same && i < one.size; i++) {
        is_same = lower(one.data[i]) == lower(other.data[i]);
    }
    return is_same || one.size + other.size == 0;
}

/* Keeps the rule. An earlier one with the same name has no effect any more. */
static void note_rule(struct selector *selector, struct slice rule)
{
    struct reader rules = reader_of(buf_slice(&selector->commands));
    while (rules.left > 0) {
        const size_t at = selector->commands.size - rules.left;
        const struct slice before = reader_sized(&rules);
        if (access_is_same_word(slice_after(before, 1), slice_after(rule, 1))) {
            memmove(selector->commands.data + at, rules.at, rules.left);
            selector->commands.size = at + rules.left;
            break;
        }
    }
    buf_put_sized(&selector->commands, rule);
}

static void set_all(struct selector *selector, const struct access_commands *commands,
                    bool is_allowed)
{
    selector->has_later_commands = is_allowed;
    buf_clear(&selector->commands);
    selector_compile(selector, commands);
}

/* Forgets the first arguments with which the command was allowed, or those in `categories`. */
static void forget_arguments(struct selector *selector, const struct access_commands *commands,
                             int command, uint32_t categories)
{
    struct buf kept = {0};
    struct reader arguments = reader_of(buf_slice(&selector->first_arguments));
    while (arguments.left > 0) {
        const uint16_t number = reader_u16(&arguments);
        const struct slice argument = reader_sized(&arguments);
        if (number != command && (commands->all[number].categories & categories) == 0) {
            buf_put_u16(&kept, number);
            buf_put_sized(&kept, argument);
        }
    }
    buf_move(&selector->first_arguments, &kept);
}

static void change_command(struct selector *selector, const struct access_commands *commands,
                           int command, bool is_allowed)
{
    command_set_change(&selector->allowed, commands, command, is_allowed);
    forget_arguments(selector, commands, command, 0);
}

static void add_first_argument(struct selector *selector, int command, struct slice argument)
{
    struct reader arguments = reader_of(buf_slice(&selector->first_arguments));
    while (arguments.left > 0) {
        const uint16_t number = reader_u16(&arguments);
        if (access_is_same_word(reader_sized(&arguments), argument) && number == command) {
            return;
        }
    }
    buf_put_u16(&selector->first_arguments, (uint16_t)command);
    buf_put_sized(&selector->first_arguments, argument);
}

/* Returns the place of the last '|', or the size. */
static size_t find_bar(struct slice name)
{
    size_t at = name.size;
    while (at > 0 && name.data[at - 1] != '|') {
        at--;
    }
    return at > 0 ? at - 1 : name.size;
}

/* Allows a subcommand, or a command with a certain first argument. */
static enum access_error allow_part(struct selector *selector,
                                    const struct access_commands *commands, struct slice name,
                                    size_t bar)
{
    const int command = access_command_named(commands, slice_of(name.data, bar));
    const struct slice argument = slice_after(name, bar + 1);
    if (command == ACCESS_NONE) {
        return ACCESS_UNKNOWN_COMMAND;
    }
    if (strchr(commands->all[command].name, '|') != NULL) {
        return ACCESS_HAS_SUBCOMMAND;
    }
    if (argument.size == 0) {
        return ACCESS_SYNTAX;
    }
    if (!access_has_subcommands(commands, command)) {
        add_first_argument(selector, command, argument);
        return ACCESS_OK;
    }
    const int subcommand = access_command_named(commands, name);
    if (subcommand == ACCESS_NONE) {
        return ACCESS_UNKNOWN_COMMAND;
    }
    change_command(selector, commands, subcommand, true);
    return ACCESS_OK;
}

/* Applies a rule that is not about all commands. */
static enum access_error change_set(struct selector *selector, struct slice rule,
                                    const struct access_commands *commands)
{
    CHECK(rule.size > 0 && rule.data != NULL);
    const bool is_allowed = rule.data[0] == '+';
    const struct slice name = slice_after(rule, 1);
    if (access_is_foreign(name)) {
        return ACCESS_OK;
    }
    if (name.size > 0 && name.data[0] == '@') {
        const int category = access_category_named(slice_after(name, 1));
        if (category == ACCESS_NONE) {
            return ACCESS_UNKNOWN_COMMAND;
        }
        command_set_change_category(&selector->allowed, commands, category, is_allowed);
        forget_arguments(selector, commands, ACCESS_NONE, UINT32_C(1) << category);
        return ACCESS_OK;
    }
    const size_t bar = find_bar(name);
    if (is_allowed && bar < name.size) {
        return allow_part(selector, commands, name, bar);
    }
    const int command = access_command_named(commands, name);
    if (command == ACCESS_NONE) {
        return ACCESS_UNKNOWN_COMMAND;
    }
    change_command(selector, commands, command, is_allowed);
    return ACCESS_OK;
}

static enum access_error apply_to_commands(struct selector *selector, struct slice rule,
                                           const struct access_commands *commands)
{
    if (access_has_blanks(rule)) {
        return ACCESS_UNKNOWN_COMMAND;
    }
    const enum access_error error =
        commands == NULL ? ACCESS_OK : change_set(selector, rule, commands);
    if (error == ACCESS_OK) {
        note_rule(selector, rule);
    }
    return error;
}

void selector_compile(struct selector *selector, const struct access_commands *commands)
{
    selector->allowed = (struct command_set){{0}};
    buf_clear(&selector->first_arguments);
    if (selector->has_later_commands && commands != NULL) {
        command_set_fill(&selector->allowed, commands);
    }
    struct reader rules = reader_of(buf_slice(&selector->commands));
    while (rules.left > 0) {
        (void)change_set(selector, reader_sized(&rules), commands);
    }
}

enum access_error selector_apply(struct selector *selector, struct slice rule,
                                 const struct access_commands *commands)
{
    if (slice_is_word(rule, "allkeys") || slice_is_word(rule, "~*") ||
        slice_is_word(rule, "resetkeys")) {
        selector->has_all_keys = !slice_is_word(rule, "resetkeys");
        buf_clear(&selector->keys);
    } else if (slice_is_word(rule, "allchannels") || slice_is_word(rule, "&*") ||
               slice_is_word(rule, "resetchannels")) {
        selector->has_all_channels = !slice_is_word(rule, "resetchannels");
        buf_clear(&selector->channels);
    } else if (slice_is_word(rule, "allcommands") || slice_is_word(rule, "+@all")) {
        set_all(selector, commands, true);
    } else if (slice_is_word(rule, "nocommands") || slice_is_word(rule, "-@all")) {
        set_all(selector, commands, false);
    } else if (rule.size > 0 && (rule.data[0] == '~' || rule.data[0] == '%')) {
        return add_key(selector, rule);
    } else if (rule.size > 0 && rule.data[0] == '&') {
        return add_channel(selector, rule);
    } else if (rule.size > 0 && (rule.data[0] == '+' || rule.data[0] == '-')) {
        return apply_to_commands(selector, rule, commands);
    } else {
        return ACCESS_SYNTAX;
    }
    return ACCESS_OK;
}
