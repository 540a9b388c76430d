/* The calls KV.TRUST and KV.TRUSTED, for the commands `user` and `revoke`. Each function prints its
 * errors. */
#ifndef TOOLS_SHELL_TRUST_CALLS_H
#define TOOLS_SHELL_TRUST_CALLS_H

#include "tools/shell/commands.h"

/* Adds the revoked keys to one set (base/key_hash.h), and the user's valid keys to another. `user`
 * and `user_keys` may be NULL. */
enum exit_status trust_calls_read(struct cli *cli, const char *user, struct buf *revoked,
                                  struct buf *user_keys);
/* The same, for a reply to KV.TRUSTED. */
void trust_calls_take_keys(const struct kvapp_reply *reply, const char *user, struct buf *revoked,
                           struct buf *user_keys);

enum exit_status trust_calls_revoke(struct cli *cli, struct slice keys);
enum exit_status trust_calls_disconnect(struct cli *cli, const char *user);
/* Records the certificate in this file, which was just issued. */
enum exit_status trust_calls_certify(struct cli *cli, const char *user, const char *path);

#endif
