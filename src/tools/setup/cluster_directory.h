/*
 * The directory that `kvapp init` creates on the administrator's machine:
 *
 *     admin.conf       the members, the administrator's login, and certificates
 *     server-N.conf    the file of a machine, with its key, for `kvapp join`
 *     founding.ticket  until the first command has founded the cluster (connection/found.h)
 *     revoked.txt      the revoked keys (revoked_file.h)
 *     withdrawn.txt    the changed and deleted users (withdrawn_file.h)
 *     certs/           the CA, and the certificates of users (tools/cert)
 *
 * The cluster describes its machines itself, so a machine's file may be deleted once it is
 * installed. Functions return 0, or a KV_ERR_* with a message in cluster_directory_error.
 */
#ifndef TOOLS_SETUP_CLUSTER_DIRECTORY_H
#define TOOLS_SETUP_CLUSTER_DIRECTORY_H

#include "config/config_file.h"
#include "tools/cert/signer.h"
#include "tools/setup/option_set.h"

#define CLUSTER_CERTIFICATES "certs"

enum {
    CLUSTER_PATH_SIZE = CERTIFICATE_PATH_SIZE - 32,
    CLUSTER_FILE_SIZE = CLUSTER_PATH_SIZE + 40,
    CLUSTER_PASSWORD_SIZE = 49, /* 24 random bytes in hexadecimal, and a zero byte */
};

struct cluster_directory {
    char path[CLUSTER_PATH_SIZE];
    char certificates[CLUSTER_FILE_SIZE];
    struct signer signer;
    struct buf server_comments; /* for the end of new servers' files */
    struct buf model;           /* a certificate whose additional names new machines get */
};

/* ---- finding it ---- */

/* Whether `path` has the CA's key, and the administrator's or a server's file. */
bool cluster_directory_exists(const char *path);

/* Whether it has the certificate NAME.pem. */
bool cluster_directory_has_certificate(const char *path, const char *name);

/* Finds the cluster directory that contains the file `config`. `config` may be NULL. */
bool cluster_directory_find(const char *config, char ret_path[CLUSTER_PATH_SIZE]);

/* Finds ~/.config/kvapp. */
bool cluster_directory_find_default(char ret_path[CLUSTER_PATH_SIZE]);

/* ---- using it ---- */

/* Checks the path and --names, and touches no file. `days` may be 0 for the default of --days. Call
 * cluster_directory_done also after an error. */
int cluster_directory_init(struct cluster_directory *directory, const char *path, uint32_t days,
                           const char *names);

/* Creates the directory and the CA, unless they exist. Refuses a CA that the administrator's file
 * does not trust, because its certificates would lock everybody out. */
int cluster_directory_open(struct cluster_directory *directory);

void cluster_directory_done(struct cluster_directory *directory);

static inline const char *cluster_directory_error(const struct cluster_directory *directory)
{
    return directory->signer.directory.error;
}

void cluster_directory_admin_path(const struct cluster_directory *directory,
                                  char ret_path[CLUSTER_FILE_SIZE]);

/* Returns whether the file exists. */
bool cluster_directory_server_path(const struct cluster_directory *directory, uint64_t id,
                                   char ret_path[CLUSTER_FILE_SIZE]);

/* Returns the lowest id above `after` that has a server file, or 0. */
uint64_t cluster_directory_next_server(const struct cluster_directory *directory, uint64_t after);

/* Returns the number of the newest file of the machine with this name, or 0. */
uint64_t cluster_directory_find_machine(const struct cluster_directory *directory,
                                        const char *name);

/* Issues a key and a certificate, and creates or replaces the file with the number `machine->id`.
 * The common `options` are followed by `sections`. */
int cluster_directory_write_machine(struct cluster_directory *directory,
                                    const struct listed_member *machine,
                                    const struct option_set *options, struct slice sections);

/* The same for the administrator's file. `options` include the user. */
int cluster_directory_write_admin(struct cluster_directory *directory,
                                  const struct option_set *options, const char *password);

/* Makes the administrator's file embed the current certificates, and issues missing ones. A
 * machine's file gets a new key. */
int cluster_directory_refresh(struct cluster_directory *directory, const struct config_file *file,
                              bool *ret_has_changed);

/* Changes options in an existing file, and then refreshes its certificates. */
int cluster_directory_edit(struct cluster_directory *directory, const char *path,
                           const struct config_change *changes, size_t count);

/* Returns the name of the machine that a file is for. It may be empty. */
struct slice cluster_file_address(const struct config_file *file);

/* Creates a random password that needs no quoting in a shell, a URL or a file. */
void cluster_password_new(char ret_password[CLUSTER_PASSWORD_SIZE]);

#endif
