#include "tools/migrate/loss_list.h"

#include <inttypes.h>

/* ---- records ---- */

struct record {
    char name[sizeof LINK_RECORD_LOSS + LOSS_NAME_SIZE];
    char value[sizeof(struct decimal) + LOSS_REASON_SIZE]; /* empty: it is removed */
};

static struct record removal_of(const char *prefix, struct slice name)
{
    struct record record = {0};
    (void)snprintf(record.name, sizeof record.name, "%s%.*s", prefix, SHOWN(name));
    return record;
}

static struct record record_of(const struct loss *loss, bool exists)
{
    struct record record = removal_of(LINK_RECORD_LOSS, slice_of_string(loss->name));
    if (exists) {
        (void)snprintf(record.value, sizeof record.value, "%" PRIu64 " %s", loss->count,
                       loss->reason);
    }
    return record;
}

static bool write_record(const struct loss_list *list, struct record record)
{
    return target_record(list->target, list->link, record.name, record.value);
}

static bool read_records(struct target *target, const char *link, struct link_losses *losses)
{
    struct response map;
    if (!target_demand(target, WORDS("KV.FOLLOWING", link), &map)) {
        return false;
    }
    while (map.text.size > 0) {
        const struct slice name = response_next(&map).text;
        link_losses_add_record(losses, name, response_next(&map).text);
    }
    return true;
}

static const struct loss *find(const struct loss *losses, size_t count, const struct loss *wanted)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(losses[i].name, wanted->name) == 0) {
            return &losses[i];
        }
    }
    return NULL;
}

/* ---- printing ---- */

bool losses_report(const struct losses *losses)
{
    struct buf text = {0};
    losses_describe(losses, &text);
    if (text.size > 0) {
        text.size--; /* the last newline */
        migrate_say("%.*s", SHOWN(text));
    }
    buf_done(&text);
    return losses_count_unaccepted(losses) == 0;
}

static void report_one(const struct loss *loss, const char *accepted)
{
    struct losses one = {.accepted = accepted};
    (void)losses_merge(&one, loss);
    (void)losses_report(&one);
    losses_done(&one);
}

/* ---- comparing ---- */

bool loss_list_open(struct loss_list *list, const struct migration *migration,
                    struct target *target, const char *link)
{
    const char *skip = options_string(migration->options, OPTION_SKIP);
    *list = (struct loss_list){.migration = migration, .target = target, .link = link};
    if (!target_read_level(target, &list->level) || !read_records(target, link, &list->stored)) {
        return false;
    }
    link_losses_accept(&list->stored, slice_of_string(skip == NULL ? "" : skip));
    list->found.accepted = link_losses_accepted(&list->stored);
    return true;
}

void loss_list_done(struct loss_list *list)
{
    link_losses_done(&list->stored);
    losses_done(&list->found);
}

static bool guard(const struct loss_list *list)
{
    return list->level < LINK_LOSSES_LEVEL || list->stored.is_guarded ||
           write_record(list, (struct record){LINK_RECORD_GUARDED, "1"});
}

/* An index keeps its first reason. The follower has seen options that FT.INFO hides. */
static bool write_found(const struct loss_list *list)
{
    for (size_t i = 0; i < list->found.count; i++) {
        const struct loss *loss = &list->found.at[i];
        const struct loss *old = find(list->stored.at, list->stored.count, loss);
        const bool is_stored =
            old != NULL && (loss->kind == LOSS_INDEX ||
                            (old->count == loss->count && strcmp(old->reason, loss->reason) == 0));
        if (!is_stored && !write_record(list, record_of(loss, true))) {
            return false;
        }
        if (old == NULL && list->migration->mode != MIGRATE_VERIFY &&
            list->migration->mode != MIGRATE_CUT_OVER) {
            report_one(loss, list->found.accepted);
        }
    }
    return true;
}

/* Keeps a loss that has occurred again since the comparison began. */
static bool remove_others(const struct loss_list *list, unsigned kinds)
{
    struct link_losses now = {0};
    bool is_done = list->stored.count == 0 || read_records(list->target, list->link, &now);
    for (size_t i = 0; i < now.count && is_done; i++) {
        const struct loss *loss = &now.at[i];
        const struct loss *old = find(list->stored.at, list->stored.count, loss);
        if ((kinds & LOSS_BIT(loss->kind)) != 0 && old != NULL && old->count == loss->count &&
            find(list->found.at, list->found.count, loss) == NULL) {
            is_done = write_record(list, record_of(loss, false));
            migrate_say("No longer a loss: %s", loss->name);
        }
    }
    link_losses_done(&now);
    return is_done;
}

bool loss_list_store(struct loss_list *list, unsigned kinds, struct losses *unstored)
{
    const bool may_store = list->migration->mode != MIGRATE_CHECK;
    if (may_store && write_found(list) && guard(list) && remove_others(list, kinds)) {
        return true;
    }
    for (size_t i = 0; unstored != NULL && i < list->found.count; i++) {
        (void)losses_merge(unstored, &list->found.at[i]);
    }
    return !may_store || list->target->lacks_link;
}

void loss_list_collect(const struct loss_list *list, unsigned kinds, struct losses *all)
{
    for (size_t i = 0; i < list->stored.count; i++) {
        if ((kinds & LOSS_BIT(list->stored.at[i].kind)) != 0) {
            (void)losses_merge(all, &list->stored.at[i]);
        }
    }
}

static bool write_patterns(const struct loss_list *list, const char *patterns, bool exist)
{
    bool is_done = true;
    for (struct slice pattern; is_done && losses_next_pattern(&patterns, &pattern);) {
        struct record record = removal_of(LINK_RECORD_SKIP, pattern);
        record.value[0] = exist ? '1' : '\0';
        is_done = pattern.size >= LOSS_NAME_SIZE || write_record(list, record);
    }
    return is_done;
}

bool loss_list_accept(const struct migration *migration, struct target *target, const char *link,
                      bool resets)
{
    struct loss_list list;
    bool is_done = loss_list_open(&list, migration, target, link);
    for (size_t i = 0; resets && is_done && i < list.stored.count; i++) {
        is_done = write_record(&list, record_of(&list.stored.at[i], false));
    }
    is_done = is_done && (!resets || write_patterns(&list, list.found.accepted, false)) &&
              write_patterns(&list, options_string(migration->options, OPTION_SKIP), true) &&
              guard(&list);
    loss_list_done(&list);
    return is_done;
}

/* ---- while copying ---- */

struct loss_writer loss_writer_of(const struct migration *migration, struct applier *applier)
{
    const char *skip = options_string(migration->options, OPTION_SKIP);
    return (struct loss_writer){
        .migration = migration, .applier = applier, .losses = {.accepted = skip}};
}

static void add_record(struct loss_writer *writer, struct record record)
{
    request_put(
        applier_add(writer->applier),
        WORDS("KV.FOLLOW", "RECORD", writer->applier->link->name, record.name, record.value));
}

void loss_writer_flush(struct loss_writer *writer)
{
    for (size_t i = 0; i < writer->losses.count; i++) {
        struct loss *loss = &writer->losses.at[i];
        if (loss->has_changed) {
            add_record(writer, record_of(loss, true));
            loss->has_changed = false;
        }
    }
    for (; writer->reported_count < writer->losses.count; writer->reported_count++) {
        report_one(&writer->losses.at[writer->reported_count], writer->losses.accepted);
    }
}

void loss_writer_remove(struct loss_writer *writer, enum loss_kind kind, struct slice subject)
{
    struct loss loss = {0};
    loss_name(kind, subject, loss.name);
    loss_writer_flush(writer);
    add_record(writer, record_of(&loss, false));
    const struct loss *known = find(writer->losses.at, writer->losses.count, &loss);
    if (known != NULL) {
        writer->losses.at[known - writer->losses.at] = writer->losses.at[--writer->losses.count];
        writer->reported_count--;
    }
}

/* If the cluster does not reply, the losses remain until a comparison removes them. */
void loss_writer_reset(struct loss_writer *writer)
{
    struct applier *applier = writer->applier;
    struct link_losses old = {0};
    if (applier_drain(applier)) {
        (void)read_records(applier->target, applier->link->name, &old);
    }
    for (size_t i = 0; i < old.count; i++) {
        if (old.at[i].kind != LOSS_USER) {
            add_record(writer, record_of(&old.at[i], false));
        }
    }
    link_losses_done(&old);
    losses_done(&writer->losses);
    writer->reported_count = 0;
}
