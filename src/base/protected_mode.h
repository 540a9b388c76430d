/* What every protocol tells a client that protected mode denies: server/logins/login.h. */
#ifndef BASE_PROTECTED_MODE_H
#define BASE_PROTECTED_MODE_H

#define PROTECTED_MODE_REMEDY                                                                      \
    "Set a password, such as with the option requirepass-file, or set protected-mode = no if "     \
    "the whole network is trusted"

#define PROTECTED_MODE_DENIAL                                                                      \
    "protected mode: a user without a password serves only loopback "                              \
    "clients. " PROTECTED_MODE_REMEDY

#endif
