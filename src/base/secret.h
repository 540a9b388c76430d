/*
 * Detects secrets: passwords, and keys or certificates that a user has pasted in place of a file
 * path. Messages, logs and records must not quote such a value, because other people can read them.
 */
#ifndef BASE_SECRET_H
#define BASE_SECRET_H

#include "base/bytes.h"

/* Whether the text is, or contains, a key or certificate: in PEM format, or as base64. */
bool secret_is_in(struct slice text);

/* Whether the text may contain a URL with a password. Does not parse the URL, because a password
 * with an unescaped character would defeat that. */
bool secret_is_in_url(struct slice text);

/* Whether the value of a setting is secret: the name suggests a password, as "masterauth" does, or
 * the value contains a key or a URL with a password. Also works for unknown settings. */
bool secret_is_setting(struct slice name, struct slice value);

/* Returns how many bytes of user input a message may show: up to 200, but only 10 (the length of
 * "-----BEGIN") of a key or certificate. */
int secret_shown(struct slice text);

/* Constant-time comparison: the time taken does not reveal where the bytes differ. */
bool secret_equal(struct slice a, struct slice b);

#endif
