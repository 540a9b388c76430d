/*
 * Options of a running server: clients list, change and save them. The byte format is in config.c
 * and docs/reference/native-admin.md.
 */
#ifndef WIRE_NATIVE_FRAMES_CONFIG_H
#define WIRE_NATIVE_FRAMES_CONFIG_H

#include "wire/native_frames/frame.h"

enum {
    CONFIG_SETTINGS_MAX = 64, /* in a change, and in the reply to CONFIG_LIST */
    CONFIG_ALL_MAX = 256,     /* in the reply to CONFIG_LIST_ALL */
};

enum config_verb {
    CONFIG_LIST = 0,
    CONFIG_CHANGE = 1,   /* all of the settings, or none */
    CONFIG_SAVE = 2,     /* writes the changes into the server's configuration file */
    CONFIG_LIST_ALL = 3, /* for a server whose reply to CONFIG_LIST was full */
    CONFIG_VERB_COUNT,
};

struct config_entry {
    struct slice name;
    struct slice value;
    bool at_run_time; /* the option may change while the server runs; false in a request */
};

struct config_request {
    uint64_t request_id;
    enum config_verb verb;
    size_t setting_count; /* for a change at least one, otherwise 0 */
    struct config_entry settings[CONFIG_SETTINGS_MAX];
};

struct config_response {
    uint64_t request_id;
    uint64_t id; /* of the server that replies */
    int status;
    struct slice text; /* the reason for an error */
    size_t setting_count;
    struct config_entry settings[CONFIG_ALL_MAX]; /* of a list, sorted by name */
};

/* As in wire/native_frames/native.h. */
void config_request_encode(const struct config_request *request, struct buf *out);
int config_request_decode(struct slice payload, struct config_request *ret_request);
void config_response_encode(const struct config_response *response, struct buf *out);
int config_response_decode(struct slice payload, struct config_response *ret_response);

#endif
