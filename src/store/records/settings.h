/*
 * The cluster-wide settings: those of store/values/settings.h, notify-keyspace-events and
 * requirepass. Clients change them with KV.CONFIG, KV.NOTIFY and ACL SETUSER. Servers submit the
 * values of their options with KV.CONFIGURE.
 */
#ifndef STORE_RECORDS_SETTINGS_H
#define STORE_RECORDS_SETTINGS_H

#include "base/feature_level.h"
#include "store/encoding/command_row.h"
#include "store/values/settings.h"

enum { CLUSTER_SETTINGS = SETTINGS + 2 };

/* The result of KV.CONFIGURE. */
enum configure_result {
    CONFIGURE_OVERRIDDEN = -1, /* A client has changed the setting since it got this value. */
    CONFIGURE_UNCHANGED = 0,
    CONFIGURE_CHANGED = 1,
};

extern const char setting_notify_name[];
extern const char setting_password_name[];

/* Looks up a setting's number by name, ignoring case. Returns CLUSTER_SETTINGS if there is none. */
size_t cluster_setting_find(struct slice name);
const char *cluster_setting_name(size_t id);

/* Whether these pairs need the third call number of KV.CONFIG or KV.CONFIGURE. */
bool names_compatibility(struct reader pairs);

/* Whether a call sets what servers know only from feature level 12 on: a newer setting, or the
 * event classes o and c. It then needs 1 as its `last`, because its row has no room for a fourth
 * number. Without that, the call fails, as it did in older releases. */
bool sets_newest_settings(const struct command_row *row, struct reader arguments);

/*
 * Checks a value as CONFIG SET does, and writes its canonical form, which KV.CONFIGURE takes. A
 * password becomes its rule for ACL SETUSER: "#" and its hash, or "nopass". If the value is
 * invalid, returns false with Redis's error text.
 */
bool cluster_setting_parse(size_t id, struct slice value, char ret_text[SETTING_SIZE_MAX],
                           char ret_problem[SETTING_PROBLEM_SIZE]);

/* Their rows are in keyspace.c, which has their released call numbers. */
void execute_kv_config(struct store *store, struct reader *arguments, struct reply *reply);
void execute_kv_notify(struct store *store, struct reader *arguments, struct reply *reply);

#endif
