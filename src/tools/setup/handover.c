#include "tools/setup/handover.h"

#include "tools/cert/pem_keys.h"

/* ---- writing ---- */

static json_t *take_text(struct buf *text)
{
    json_t *string = json_stringn(text->size == 0 ? "" : (const char *)text->data, text->size);
    buf_done(text);
    return string;
}

static json_t *list_members(const struct raft_membership *membership, bool only_witnesses)
{
    struct address_list members = {0};
    struct buf list = {0};
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        if (member->witness || !only_witnesses) {
            address_list_add(&members, member->id, member->address);
        }
    }
    address_list_write(&members, &list);
    list.size--; /* the NUL */
    return take_text(&list);
}

static json_t *list_options(const struct config_file *file)
{
    struct option_set options = {0};
    json_t *object = json_object();
    option_set_inherit(&options, file);
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        if (options.at[id] != NULL) {
            (void)json_object_set_new(object, option_table[id].name, json_string(options.at[id]));
        }
    }
    option_set_done(&options);
    return object;
}

bool handover_write(FILE *out, const struct config_file *file,
                    const struct raft_membership *membership, const char *user,
                    const char *password)
{
    struct buf blocks = {0};
    struct buf authorities = {0};
    struct buf names = {0};
    config_copy_blocks(buf_slice(&file->text), &blocks);
    pem_put_certificates(buf_slice(&blocks), PEM_AUTHORITIES, &authorities);
    pem_put_more_names(buf_slice(&blocks), &names);
    buf_done(&blocks);
    json_t *json = json_pack("{s:s, s:s, s:o, s:o, s:o, s:o, s:o}", "user", user, "password",
                             password, "members", list_members(membership, false), "witnesses",
                             list_members(membership, true), "options", list_options(file), "names",
                             take_text(&names), "ca", take_text(&authorities));
    const bool is_written = json != NULL && json_dumpf(json, out, JSON_COMPACT) == 0 &&
                            fputc('\n', out) != EOF && fflush(out) == 0;
    json_decref(json);
    return is_written;
}

/* ---- reading ---- */

static bool parse_list(const char *text, struct address_list *ret_list)
{
    char error[OPTIONS_ERROR_SIZE];
    return text[0] == '\0' || address_list_parse(text, ret_list, error, sizeof error) == 0;
}

bool handover_read(FILE *in, struct handover *ret_handover)
{
    struct handover *handover = ret_handover;
    const char *members;
    const char *witnesses;
    json_t *options;
    *handover = (struct handover){.json = json_loadf(in, 0, NULL)};
    if (json_unpack(handover->json, "{s:s, s:s, s:s, s:s, s:o, s:s, s:s}", "user", &handover->user,
                    "password", &handover->password, "members", &members, "witnesses", &witnesses,
                    "options", &options, "names", &handover->names, "ca",
                    &handover->authorities) != 0) {
        return false;
    }
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        if (config_file_has(&option_table[id])) {
            option_set_put(&handover->options, id,
                           json_string_value(json_object_get(options, option_table[id].name)));
        }
    }
    return parse_list(members, &handover->members) && handover->members.count > 0 &&
           parse_list(witnesses, &handover->witnesses) &&
           option_set_find_unwritable(&handover->options) == NULL &&
           config_edit_can_write(slice_of_string(handover->password));
}

void handover_done(struct handover *handover)
{
    json_decref(handover->json);
    option_set_done(&handover->options);
}
