#include "tools/setup/shard_files.h"

#include "server/option_checks/shard_check.h"

/* The options with a port that only one server of a machine can have. */
static const enum option_id port_options[] = {OPTION_LISTEN, OPTION_HTTP_PORT, OPTION_ETCD_PORT};
enum { PORT_OPTION_COUNT = sizeof port_options / sizeof port_options[0] };

/* ---- the text ---- */

/* The ports for listening and for HTTP keep their distance from the member's address. */
static void put_ports(struct option_set *section, const struct option_set *options, unsigned shard,
                      uint32_t distance)
{
    char text[ADDRESS_SIZE_MAX];
    const char *listen = options->at[OPTION_LISTEN];
    const char *http = options->at[OPTION_HTTP_PORT];
    uint64_t port = 0;
    if (listen != NULL) {
        option_set_put(section, OPTION_LISTEN,
                       address_add_port(listen, distance, text) == 0 ? text : listen);
    }
    if (http != NULL &&
        option_parse(&option_table[OPTION_HTTP_PORT], slice_of_string(http), &port)) {
        (void)snprintf(text, sizeof text, "%u", port == 0 ? 0 : (uint32_t)port + distance);
        option_set_put(section, OPTION_HTTP_PORT, text);
    }
    option_set_put(section, OPTION_ETCD_PORT, shard == 0 ? options->at[OPTION_ETCD_PORT] : NULL);
}

static void write_sections(const struct shard_plan *plan, size_t machine,
                           const struct option_set *options, struct buf *out)
{
    const struct listed_member *first = &plan->machines.at[machine];
    for (unsigned shard = 0; shard < plan->shard_count; shard++) {
        const struct planned_member *planned = shard_plan_find(plan, shard, machine);
        if (planned == NULL) {
            continue;
        }
        struct option_set section = {0};
        struct listed_member member = {.id = first->id};
        memcpy(member.address, planned->address, sizeof member.address);
        option_set_put_member(&section, &member);
        option_set_put(&section, OPTION_WITNESS, planned->role == PLANNED_WITNESS ? "yes" : NULL);
        option_set_put(&section, OPTION_PRIORITY,
                       planned->role == PLANNED_LEADER && plan->member_count > 1 ? "2" : NULL);
        put_ports(&section, options, shard, host_port(member.address) - host_port(first->address));
        buf_print(out, "\n[shard %u]\n", shard);
        option_set_write_lines(&section, out);
        option_set_done(&section);
    }
}

/* The result borrows the values. */
static struct option_set common_options(const struct option_set *options)
{
    struct option_set common = *options;
    for (size_t i = 0; i < PORT_OPTION_COUNT; i++) {
        common.at[port_options[i]] = NULL;
    }
    return common;
}

int shard_files_write(const struct shard_plan *plan, const struct option_set *options,
                      struct cluster_directory *directory)
{
    const struct option_set common = common_options(options);
    int err = 0;
    for (size_t i = 0; i < plan->machines.count && err == 0; i++) {
        struct buf sections = {0};
        write_sections(plan, i, options, &sections);
        err = cluster_directory_write_machine(directory, &plan->machines.at[i], &common,
                                              buf_slice(&sections));
        buf_done(&sections);
    }
    return err;
}

void shard_files_inherit_ports(struct option_set *options, const struct config_file *file)
{
    const unsigned first = config_file_next_shard(file, 0);
    for (size_t i = 0; i < PORT_OPTION_COUNT; i++) {
        const struct config_setting *setting = config_file_setting(file, first, port_options[i]);
        if (setting->line != 0) {
            option_set_put(options, port_options[i], (const char *)setting->text.data);
        }
    }
}

/* ---- checks ---- */

struct first_mistake {
    char *text;
    size_t size;
};

static void keep_first(void *context, size_t line, const char *sentence)
{
    const struct first_mistake *first = context;
    (void)line;
    if (first->text[0] == '\0') {
        (void)snprintf(first->text, first->size, "%s", sentence);
    }
}

static bool check_machine(const struct shard_plan *plan, size_t machine,
                          const struct option_set *given, char *error, size_t error_size)
{
    const struct option_set common = common_options(given);
    struct buf text = {0};
    struct options options;
    buf_print(&text, "tls-cert = unread\ntls-ca = unread\n");
    option_set_write_lines(&common, &text);
    write_sections(plan, machine, given, &text);
    const struct slice word = slice_of_string("server");
    bool is_valid = options_parse_words(OWNER_SERVER, &word, 0, &options, error, error_size) == 0;
    if (is_valid) {
        struct first_mistake first = {.text = error, .size = error_size};
        error[0] = '\0';
        options.subcommand = subcommand_find(word);
        is_valid = config_file_parse("the new file", buf_slice(&text), keep_first, &first,
                                     &options.file) == 0 &&
                   shard_check_all(&options, error, error_size);
        options_done(&options);
    }
    buf_done(&text);
    return is_valid;
}

bool shard_files_check(const struct shard_plan *plan, const struct option_set *options, char *error,
                       size_t error_size)
{
    bool is_valid = true;
    for (size_t i = 0; i < plan->machines.count && is_valid; i++) {
        is_valid = check_machine(plan, i, options, error, error_size);
    }
    return is_valid;
}

/* ---- output ---- */

void shard_files_print_plan(const struct shard_plan *plan)
{
    static const char *const roles[] = {
        [PLANNED_DATA] = "", [PLANNED_LEADER] = " (leader)", [PLANNED_WITNESS] = " (witness)"};
    (void)printf("\nEach machine's service runs one process for each of its shards:\n\n");
    for (unsigned shard = 0; shard < plan->shard_count; shard++) {
        (void)printf("    shard %-2u ", shard);
        for (size_t i = 0; i < plan->member_count; i++) {
            const struct planned_member *member = &plan->members[shard][i];
            (void)printf("%s %s%s", i == 0 ? "" : ",", member->address, roles[member->role]);
        }
        (void)putchar('\n');
    }
    if (plan->machines.count > 1) {
        (void)printf("\nThe %s rotate among the machines, to spread the %s.\n",
                     plan->has_witnesses ? "witnesses and the preferred leaders"
                                         : "preferred leaders",
                     plan->has_witnesses ? "data and the load" : "load");
    }
}
