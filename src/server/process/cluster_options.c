#include "server/process/cluster_options.h"

#include "base/slots.h"

static bool read_password(const struct options *options, char password[PASSWORD_SIZE], char *error,
                          size_t error_size)
{
    if (options_given(options, OPTION_REQUIREPASS)) {
        (void)snprintf(error, error_size,
                       "--requirepass and --requirepass-file are both given; remove one of them");
        return false;
    }
    if (!password_read_file(option_table[OPTION_REQUIREPASS_FILE].name,
                            options_string(options, OPTION_REQUIREPASS_FILE), password, error,
                            error_size)) {
        return false;
    }
    if (password[0] == '\0') {
        (void)snprintf(
            error, error_size,
            "--requirepass-file: the file has only empty lines; write the password there");
    }
    return password[0] != '\0';
}

int cluster_options_fill(const struct options *options, struct cluster_options *room,
                         struct kvapp_node_options *node_options, char *error, size_t error_size)
{
    size_t count = 0;
    if (options_given(options, OPTION_SHARD) && options_given(options, OPTION_CHANGES_STREAM) &&
        !stream_name_suits_shards(
            slice_of_string(options_string(options, OPTION_CHANGES_STREAM)))) {
        (void)snprintf(error, error_size, "--changes-stream: " LOCAL_STREAM_RULE);
        return KV_ERR_INVALID;
    }
    if (options_given(options, OPTION_REQUIREPASS_FILE)) {
        if (!read_password(options, room->password, error, error_size)) {
            return KV_ERR_INVALID;
        }
        room->settings[count++] =
            (struct kvapp_setting){.name = setting_password_name, .value = room->password};
    }
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        if (!option_table[id].is_cluster_wide || !options_given(options, id)) {
            continue;
        }
        const char *value = options_string(options, id);
        /* Unlike other options, settings take no leading zeros. */
        while (option_table[id].type == OPTION_U64 && value[0] == '0' && value[1] != '\0') {
            value++;
        }
        room->settings[count++] =
            (struct kvapp_setting){.name = option_table[id].name, .value = value};
    }
    node_options->cluster_settings = room->settings;
    node_options->cluster_setting_count = count;
    return 0;
}
