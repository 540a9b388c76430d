/*
 * Recognises passwords, and keys and certificates that a user has pasted where the path of their
 * file belongs. No message, log or record may quote such a value, because others can read those.
 */
#ifndef BASE_SECRET_H
#define BASE_SECRET_H

#include "base/bytes.h"

/* Whether the text is, or contains, a key or certificate: in PEM format, or as base64. */
bool secret_is_in(struct slice text);

/* Whether the text may contain a URL with a password. Does not parse the URL, because a password
 * with an unescaped character would defeat that. */
bool secret_is_in_url(struct slice text);

/* Whether the value of a setting is secret: the name is that of a password, as "masterauth" is, or
 * the value has a key or is a URL with a password. The setting may be one that nobody knows. */
bool secret_is_setting(struct slice name, struct slice value);

/* Returns how many bytes of a user's word a message may show: up to 200, and nothing of a key. */
int secret_shown(struct slice text);

/* Compares in a time that does not tell where the bytes differ. */
bool secret_equal(struct slice a, struct slice b);

#endif
